import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The Java clients of record.sh, which ends them by making the files {@code stop-writing} and {@code stop-reading}. */
public class Shop {
  static final Logger log = LoggerFactory.getLogger(Shop.class);
  static final Duration POLL = Duration.ofMillis(200);

  public static void main(String[] args) throws Exception {
    switch (args[0]) {
      case "read-orders" -> readOrders(args[1]);
      case "read-payments" -> readPayments(args[1]);
      case "pay" -> pay(args[1]);
      default -> throw new IllegalArgumentException(args[0]);
    }
  }

  static void readOrders(String servers) throws InterruptedException {
    try (var consumer = consumer(servers, "billing", "read_uncommitted", new ByteArrayDeserializer())) {
      consumer.subscribe(List.of("orders"));
      int count = 0;
      while (!done(consumer)) {
        for (var record : consumer.poll(POLL)) {
          log.info("got {}", record);
          var partition = new TopicPartition(record.topic(), record.partition());
          count++;
          if (count == 20) {
            consumer.seek(partition, Math.max(0, record.offset() - 4));
          } else if (count == 35) {
            // A seek past the end would cause a reset instead.
            while (consumer.endOffsets(List.of(partition)).get(partition) < record.offset() + 4) {
              Thread.sleep(POLL.toMillis());
            }
            consumer.seek(partition, record.offset() + 4);
          } else if (count == 100) {
            consumer.enforceRebalance();
          }
        }
      }
    }
  }

  static void readPayments(String servers) {
    try (var consumer = consumer(servers, "ledger", "read_committed", new StringDeserializer())) {
      consumer.subscribe(List.of("payments"));
      while (!done(consumer)) {
        consumer.poll(POLL).forEach(record -> log.info("got {}", record));
      }
    }
  }

  /** Each value names the fate of its transaction, so that a test can tell what a reader may see. */
  static void pay(String servers) throws Exception {
    var a = producer(servers, "till-a");
    var b = producer(servers, "till-b");
    for (int round = 0; !Files.exists(Path.of("stop-writing")); round++) {
      String fateA = round % 3 == 1 ? "aborted" : "committed";
      String fateB = round % 4 == 2 ? "aborted" : "committed";
      a.beginTransaction();
      b.beginTransaction();
      for (int i = 0; i < 2; i++) {
        a.send(new ProducerRecord<>("payments", "a", "a-" + round + "-" + i + "-" + fateA)).get();
        b.send(new ProducerRecord<>("payments", "b", "b-" + round + "-" + i + "-" + fateB)).get();
        Thread.sleep(1000);
      }
      end(a, fateA);
      end(b, fateB);
    }
    a.beginTransaction();
    a.send(new ProducerRecord<>("payments", "a", "a-open")).get();
    // The producers stay unclosed, since closing would abort the open transaction.
  }

  static void end(KafkaProducer<?, ?> producer, String fate) {
    if (fate.equals("committed")) {
      producer.commitTransaction();
    } else {
      producer.abortTransaction();
    }
  }

  static boolean done(KafkaConsumer<?, ?> consumer) {
    return Files.exists(Path.of("stop-reading"))
        && !consumer.assignment().isEmpty()
        && consumer.endOffsets(consumer.assignment()).entrySet().stream()
            .allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
  }

  static <V> KafkaConsumer<String, V> consumer(String servers, String group, String isolation, Deserializer<V> values) {
    // With one record a poll, none that was fetched before a seek is logged after it.
    Map<String, Object> settings =
        Map.of("bootstrap.servers", servers, "group.id", group, "group.protocol", "classic",
            "auto.offset.reset", "earliest", "isolation.level", isolation, "max.poll.records", 1);
    return new KafkaConsumer<>(settings, new StringDeserializer(), values);
  }

  static KafkaProducer<String, String> producer(String servers, String id) {
    // The open transaction must outlast the dumps.
    Map<String, Object> settings = Map.of("bootstrap.servers", servers, "transactional.id", id, "transaction.timeout.ms", 900_000);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }
}
