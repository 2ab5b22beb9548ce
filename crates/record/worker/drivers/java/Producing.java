import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer. */
final class Producing implements Driver.Client {
  private final KafkaProducer<String, String> producer;

  Producing(Map<String, Object> properties) {
    producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
  }

  @Override
  // The consumer whose offsets these are has assigned partitions, so its group is only a name.
  @SuppressWarnings("removal")
  public boolean handle(String op, JsonNode request, ObjectNode reply) {
    switch (op) {
      case "send" -> send(request, reply);
      case "init-transactions" -> producer.initTransactions();
      case "begin-transaction" -> producer.beginTransaction();
      case "send-offsets" ->
          producer.sendOffsetsToTransaction(Driver.offsets(request), new ConsumerGroupMetadata(request.get("group").asText()));
      case "commit-transaction" -> producer.commitTransaction();
      case "abort-transaction" -> producer.abortTransaction();
      // With any time to close, it would abort an open transaction.
      case "close" -> producer.close(Duration.ZERO);
      default -> throw new UnsupportedOperationException(op);
    }
    return !op.equals("send");
  }

  private void send(JsonNode request, ObjectNode reply) {
    String topic = request.get("topic").asText();
    int partition = request.get("partition").asInt();
    JsonNode records = request.get("records");
    // Without metadata, each record would block for as long as this does.
    producer.partitionsFor(topic);
    var results = new JsonNode[records.size()];
    var open = new AtomicInteger(results.length);
    for (int i = 0; i < results.length; i++) {
      int at = i;
      Consumer<JsonNode> done =
          result -> {
            // A send that throws may have been enqueued, and then has its callback too.
            synchronized (results) {
              if (results[at] != null) {
                return;
              }
              results[at] = result;
            }
            if (open.decrementAndGet() == 0) {
              reply.putArray("results").addAll(Arrays.asList(results));
              Driver.print(reply);
            }
          };
      JsonNode one = records.get(i);
      Long timestamp = one.has("timestamp") ? one.get("timestamp").asLong() : null;
      var record = new ProducerRecord<>(topic, partition, timestamp, one.get("key").textValue(), one.get("value").textValue());
      if (one.has("header")) {
        record.headers().add(Driver.HEADER, one.get("header").asText().getBytes(StandardCharsets.UTF_8));
      }
      try {
        producer.send(record, (sent, error) -> done.accept(error == null ? LongNode.valueOf(sent.offset()) : Driver.error(error)));
      } catch (RuntimeException thrown) {
        done.accept(Driver.error(thrown).put("fatal", true));
      }
    }
  }
}
