import io.nats.client.*;
import io.nats.client.api.*;
import java.time.Duration;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    try (Connection nc = Nats.connect(url)) {
      var js = nc.jetStream();
      var jsm = nc.jetStreamManagement();

      jsm.addStream(StreamConfiguration.builder()
          .name("EXPORTS").subjects("exports").build());
      // In production, the backoff steps would be seconds or minutes.
      jsm.createConsumer("EXPORTS", ConsumerConfiguration.builder()
          .durable("exporter").backoff(200, 400, 30_000).maxDeliver(5).build());
      js.publish("exports", "sales.csv".getBytes());

      var consumer = js.getConsumerContext("EXPORTS", "exporter");
      for (Message msg; (msg = consumer.next()) != null; ) {
        long attempt = msg.metaData().deliveredCount();
        System.out.println(new String(msg.getData()) + ": attempt " + attempt);
        if (attempt < 3) continue; // no ack, so the server redelivers
        msg.inProgress(); // repeat this during long work
        msg.ackSync(Duration.ofSeconds(5));
        break;
      }
    }
  }
}
