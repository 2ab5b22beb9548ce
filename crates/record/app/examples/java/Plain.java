import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads orders and writes invoices, at least once. That holds if it is told to {@code wait} for its sends, and not with {@code no-wait}. */
public class Plain {
  public static void main(String[] args) throws Exception {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> reading =
        Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false);
    Map<String, Object> writing = Map.of("bootstrap.servers", servers);
    try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
      consumer.subscribe(List.of("orders"));
      while (true) {
        List<Future<RecordMetadata>> sends = new ArrayList<>();
        for (var order : consumer.poll(Duration.ofMillis(100))) {
          sends.add(producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
        }
        if (args[0].equals("wait")) {
          for (var send : sends) {
            send.get();
          }
        }
        if (!sends.isEmpty()) {
          consumer.commitSync();
        }
      }
    }
  }
}
