import io.nats.client.*;
import java.time.Duration;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    try (Connection nc = Nats.connect(url)) {
      // Subscribe first: the server keeps nothing for later subscribers.
      Subscription sub = nc.subscribe("greetings.en");
      nc.publish("greetings.en", "hello from Java".getBytes());

      Message msg = sub.nextMessage(Duration.ofSeconds(5));
      System.out.println(msg.getSubject() + " " + new String(msg.getData()));
    }
  }
}
