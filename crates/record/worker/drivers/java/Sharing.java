import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a share group. */
final class Sharing implements Driver.Client {
  private final KafkaShareConsumer<String, String> consumer;
  /** The records of the last poll, by partition and offset. */
  private final Map<String, ConsumerRecord<String, String>> held = new HashMap<>();
  /** What the client has said of the last acknowledgements, by partition. */
  private ObjectNode outcomes = Driver.JSON.createObjectNode();

  Sharing(Map<String, Object> properties) {
    consumer = new KafkaShareConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
    // Of a partition that has a new leader, only the callback is told.
    consumer.setAcknowledgementCommitCallback(
        (offsets, error) -> {
          if (error != null) {
            offsets.keySet().forEach(one -> outcomes.set("" + one.partition(), Driver.error(error)));
          }
        });
  }

  @Override
  public boolean handle(String op, JsonNode request, ObjectNode reply) {
    switch (op) {
      case "subscribe" -> consumer.subscribe(List.of(request.get("topic").asText()));
      case "poll" -> {
        held.clear();
        ArrayNode records = reply.putArray("records");
        for (var record : consumer.poll(Driver.timeout(request))) {
          held.put(record.partition() + "@" + record.offset(), record);
          Driver.add(records, record).put("deliveries", record.deliveryCount().orElseThrow());
        }
      }
      case "acknowledge" -> {
        JsonNode offsets = request.get("offsets");
        offsets.fieldNames().forEachRemaining(partition -> acknowledge(partition, offsets.get(partition)));
        outcomes = reply.putObject("partitions");
        var errors = consumer.commitSync(Driver.timeout(request));
        errors.forEach((one, error) -> outcomes.set("" + one.partition(), error.map(Driver::error).orElse(null)));
        // Clients before 4.2 call back only in their next call (KAFKA-19827). This one has nothing to send.
        consumer.commitAsync();
      }
      case "close" -> consumer.close(Driver.timeout(request));
      default -> throw new UnsupportedOperationException(op);
    }
    return true;
  }

  private void acknowledge(String partition, JsonNode offsets) {
    for (AcknowledgeType type : AcknowledgeType.values()) {
      for (JsonNode offset : offsets.path(type.name().toLowerCase(Locale.ROOT))) {
        consumer.acknowledge(held.get(partition + "@" + offset.asLong()), type);
      }
    }
  }
}
