import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.errors.RetriableException;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;

/**
 * A sink for Kafka Connect that posts each order to a {@code url}. With {@code on.error=log}, Connect commits past the orders whose calls
 * failed. With {@code retry}, it delivers them again.
 */
public class Sink extends SinkConnector {
  private Map<String, String> settings;

  public Sink() {}

  @Override
  public String version() {
    return "1";
  }

  @Override
  public void start(Map<String, String> given) {
    settings = given;
  }

  @Override
  public Class<Posting> taskClass() {
    return Posting.class;
  }

  @Override
  public List<Map<String, String>> taskConfigs(int most) {
    return List.of(settings);
  }

  @Override
  public void stop() {}

  @Override
  public ConfigDef config() {
    return new ConfigDef();
  }

  /** Its one task. */
  public static class Posting extends SinkTask {
    private Map<String, String> settings;

    public Posting() {}

    @Override
    public String version() {
      return "1";
    }

    @Override
    public void start(Map<String, String> given) {
      settings = given;
    }

    @Override
    public void put(Collection<SinkRecord> orders) {
      for (SinkRecord order : orders) {
        try {
          post((byte[]) order.value());
        } catch (IOException failed) {
          if (settings.get("on.error").equals("retry")) {
            context.timeout(200);
            throw new RetriableException(failed);
          }
          System.err.println("the call failed: " + failed);
        }
      }
    }

    private void post(byte[] order) throws IOException {
      var call = (HttpURLConnection) URI.create(settings.get("url")).toURL().openConnection();
      call.setDoOutput(true);
      call.setReadTimeout(3000);
      call.getOutputStream().write(order);
      call.getInputStream().close();
    }

    @Override
    public void stop() {}
  }
}
