import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;

/** Perjury's driver for Apache Kafka's Java client. Each client has a thread, which takes its requests in order. */
public final class Driver {
  static final ObjectMapper JSON = new ObjectMapper();
  static final String HEADER = "perjury";
  private static final PrintStream OUT = System.out;

  interface Client {
    /** Fills in the reply, and returns whether it is complete. Otherwise the client prints it later. */
    boolean handle(String op, JsonNode request, ObjectNode reply) throws Exception;
  }

  private final ExecutorService thread = Executors.newSingleThreadExecutor();
  private Client client;

  private Driver() {}

  public static void main(String[] args) throws Exception {
    // Interceptors and login modules may print.
    System.setOut(System.err);
    var about = new Properties();
    about.load(Driver.class.getResourceAsStream("/kafka/kafka-version.properties"));
    ObjectNode greeting = JSON.createObjectNode().put("protocol", 1).put("name", "kafka-clients");
    ArrayNode supports = greeting.put("version", about.getProperty("version")).putArray("supports");
    supports.add("transactions").add("groups").add("pause").add("seek").add("stack");
    if (Driver.class.getResource("Sharing.class") != null) {
      supports.add("share");
    }
    print(greeting);
    var clients = new HashMap<Long, Driver>();
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8), 1 << 16);
    for (String line; (line = lines.readLine()) != null; ) {
      JsonNode request = JSON.readTree(line);
      String op = request.get("op").asText();
      long number = request.get("client").asLong();
      Driver own = clients.computeIfAbsent(number, unused -> new Driver());
      own.thread.execute(() -> own.answer(op, request));
      if (op.equals("close")) {
        clients.remove(number).thread.shutdown();
      }
    }
    Runtime.getRuntime().halt(0);
  }

  private void answer(String op, JsonNode request) {
    ObjectNode reply = JSON.createObjectNode().set("id", request.get("id"));
    try {
      if (op.equals("open")) {
        client = open(request.get("kind").asText(), request.get("properties"));
      } else if (op.equals("stack")) {
        stack(reply.putArray("stack"));
      } else if (!op.equals("ping") && !client.handle(op, request, reply)) {
        return;
      }
    } catch (Exception | LinkageError thrown) {
      reply = JSON.createObjectNode().set("id", request.get("id"));
      reply.set("error", error(thrown));
    }
    print(reply);
  }

  /** Adds one line for each different stack of a thread: its innermost frames in the library. */
  private static void stack(ArrayNode lines) {
    var counts = new TreeMap<String, Integer>();
    for (StackTraceElement[] frames : Thread.getAllStackTraces().values()) {
      var own = Arrays.stream(frames).filter(frame -> frame.getClassName().startsWith("org.apache.kafka.")).limit(3);
      var named = own.map(frame -> frame.getMethodName() + " (" + frame.getFileName() + ":" + frame.getLineNumber() + ")");
      counts.merge(String.join(" < ", named.toList()), 1, Integer::sum);
    }
    counts.remove("");
    counts.forEach((text, count) -> lines.add(count + " x " + text));
  }

  private static Client open(String kind, JsonNode given) throws ReflectiveOperationException {
    Map<String, Object> properties = new HashMap<>();
    given.fieldNames().forEachRemaining(name -> properties.put(name, given.get(name).asText()));
    return switch (kind) {
      case "producer" -> new Producing(properties);
      case "consumer" -> new Consuming(properties);
      // It is compiled only for versions that have share groups.
      default -> (Client) Class.forName("Sharing").getDeclaredConstructor(Map.class).newInstance(properties);
    };
  }

  static void print(JsonNode line) {
    byte[] bytes = (line + "\n").getBytes(StandardCharsets.UTF_8);
    OUT.write(bytes, 0, bytes.length);
    OUT.flush();
  }

  static ObjectNode error(Throwable thrown) {
    Throwable cause = thrown;
    while (cause.getCause() != null
        && (cause.getClass() == KafkaException.class || cause instanceof ReflectiveOperationException)) {
      cause = cause.getCause();
    }
    return JSON.createObjectNode()
        .put("code", cause.getClass().getSimpleName())
        .put("message", String.valueOf(cause.getMessage()))
        .put("retriable", thrown instanceof TimeoutException)
        .put("fatal", cause instanceof ProducerFencedException || !(cause instanceof KafkaException));
  }

  static Duration timeout(JsonNode request) {
    return Duration.ofMillis(request.get("timeout_ms").asLong());
  }

  static TopicPartition partition(JsonNode request, String number) {
    return new TopicPartition(request.get("topic").asText(), Integer.parseInt(number));
  }

  static Map<TopicPartition, OffsetAndMetadata> offsets(JsonNode request) {
    var all = new HashMap<TopicPartition, OffsetAndMetadata>();
    JsonNode given = request.get("offsets");
    given.fieldNames().forEachRemaining(n -> all.put(partition(request, n), new OffsetAndMetadata(given.get(n).asLong())));
    return all;
  }

  static ObjectNode add(ArrayNode records, ConsumerRecord<String, String> record) {
    ObjectNode one = records.addObject().put("partition", record.partition()).put("offset", record.offset());
    var header = record.headers().lastHeader(HEADER);
    if (header != null) {
      one.put("header", new String(header.value(), StandardCharsets.UTF_8));
    }
    return one.put("timestamp", record.timestamp()).put("key", record.key()).put("value", record.value());
  }
}
