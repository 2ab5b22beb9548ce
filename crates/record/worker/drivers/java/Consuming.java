import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A consumer, with assigned partitions or in a group. */
// What replaces the deprecated calls is missing from earlier versions.
@SuppressWarnings({"deprecation", "removal"})
final class Consuming implements Driver.Client, ConsumerRebalanceListener {
  private final KafkaConsumer<String, String> consumer;
  private ArrayNode events = Driver.JSON.createArrayNode();
  private String member = "";
  private Integer generation;

  Consuming(Map<String, Object> properties) {
    consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
  }

  @Override
  public boolean handle(String op, JsonNode request, ObjectNode reply) throws InterruptedException {
    Duration timeout = Driver.timeout(request);
    String number = request.path("partition").asText();
    switch (op) {
      case "assign" -> assign(request);
      case "subscribe" -> consumer.subscribe(List.of(request.get("topic").asText()), this);
      case "poll" -> poll(timeout, reply);
      case "pause" -> consumer.pause(partitions(request));
      case "resume" -> consumer.resume(partitions(request));
      case "seek" -> Driver.offsets(request).forEach(consumer::seek);
      case "commit" -> consumer.commitSync(Driver.offsets(request), timeout);
      case "committed" -> {
        var asked = partitions(request);
        var known = consumer.committed(asked, timeout);
        ObjectNode offsets = reply.putObject("offsets");
        asked.forEach(one -> offsets.put("" + one.partition(), known.get(one) == null ? null : known.get(one).offset()));
      }
      case "watermarks" -> {
        TopicPartition one = Driver.partition(request, number);
        long low = consumer.beginningOffsets(List.of(one), timeout).get(one);
        long high = consumer.endOffsets(List.of(one), timeout).get(one);
        reply.putArray("watermarks").add(low).add(high);
      }
      case "offset-for-time" -> {
        TopicPartition one = Driver.partition(request, number);
        var found = consumer.offsetsForTimes(Map.of(one, request.get("timestamp").asLong()), timeout).get(one);
        reply.putObject("offsets").put(number, found == null ? null : found.offset());
      }
      case "close" -> consumer.close(consumer.subscription().isEmpty() ? Duration.ZERO : timeout);
      default -> throw new UnsupportedOperationException(op);
    }
    return true;
  }

  private static HashSet<TopicPartition> partitions(JsonNode request) {
    var all = new HashSet<TopicPartition>();
    request.get("partitions").forEach(one -> all.add(Driver.partition(request, one.asText())));
    return all;
  }

  private void assign(JsonNode request) {
    var starts = new HashMap<TopicPartition, JsonNode>();
    JsonNode given = request.get("offsets");
    given.fieldNames().forEachRemaining(number -> starts.put(Driver.partition(request, number), given.get(number)));
    consumer.assign(starts.keySet());
    starts.forEach(
        (partition, start) -> {
          if (start.isNull()) {
            consumer.seekToBeginning(List.of(partition));
          } else {
            consumer.seek(partition, start.asLong());
          }
        });
  }

  private void poll(Duration timeout, ObjectNode reply) throws InterruptedException {
    ArrayNode records = reply.putArray("records");
    boolean isMember = !consumer.subscription().isEmpty();
    if (!isMember && consumer.assignment().isEmpty()) {
      Thread.sleep(timeout.toMillis());
      return;
    }
    consumer.poll(timeout).forEach(record -> Driver.add(records, record));
    if (isMember) {
      identify();
      reply.put("member", member).put("generation", generation).set("events", events);
      events = Driver.JSON.createArrayNode();
    }
  }

  /** A member that has lost its place keeps its last identity. */
  private void identify() {
    var group = consumer.groupMetadata();
    if (group.generationId() > 0) {
      member = group.memberId();
      generation = group.generationId();
    }
  }

  private void note(String type, Collection<TopicPartition> partitions) {
    identify();
    ArrayNode numbers = events.addObject().put("type", type).put("generation", generation).putArray("partitions");
    partitions.forEach(one -> numbers.add(one.partition()));
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    note("assigned", partitions);
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    note("revoked", partitions);
  }

  @Override
  public void onPartitionsLost(Collection<TopicPartition> partitions) {
    note("lost", partitions);
  }
}
