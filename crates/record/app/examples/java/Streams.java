import java.util.Collections;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Repartitions orders by their ids, counts each in a store, and writes one invoice for each count. So a store that is wrong after a crash shows
 * in the output. The argument is the guarantee: {@code exactly_once_v2}, or {@code at_least_once}, which repeats invoices.
 */
public class Streams {
  public static void main(String[] args) {
    var settings = new Properties();
    settings.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
    settings.put("application.id", "billing");
    settings.put("processing.guarantee", args[0]);
    settings.put("commit.interval.ms", 100);
    settings.put("state.dir", System.getenv("PERJURY_DIR") + "/" + System.getenv("PERJURY_INSTANCE"));
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    var builder = new StreamsBuilder();
    builder
        .<String, String>stream("orders")
        .groupBy((key, order) -> order)
        .count()
        .toStream()
        .flatMapValues((order, count) -> Collections.nCopies(count.intValue(), order))
        .to("invoices");
    var streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
