import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.util.backoff.FixedBackOff;

/**
 * A listener of Spring Kafka that writes invoices, at least once. The container commits when the listener has returned, so the listener must
 * {@code wait} for its send; with {@code no-wait} it loses records. So it does with {@code default-handler}, which skips a record after
 * ten failures.
 */
public class Spring {
  public static void main(String[] args) {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> writing = Map.of("bootstrap.servers", servers);
    var template = new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(writing, new StringSerializer(), new StringSerializer()));
    MessageListener<String, String> listener =
        order -> {
          var send = template.send("invoices", order.key(), order.value());
          if (!args[0].equals("no-wait")) {
            send.join();
          }
        };
    var properties = new ContainerProperties("orders");
    properties.setMessageListener(listener);
    Map<String, Object> reading = Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest");
    var consumers = new DefaultKafkaConsumerFactory<>(reading, new StringDeserializer(), new StringDeserializer());
    var container = new KafkaMessageListenerContainer<>(consumers, properties);
    if (!args[0].equals("default-handler")) {
      container.setCommonErrorHandler(new DefaultErrorHandler(new FixedBackOff(200, FixedBackOff.UNLIMITED_ATTEMPTS)));
    }
    container.start();
  }
}
