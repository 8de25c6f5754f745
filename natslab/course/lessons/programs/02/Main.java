import io.nats.client.*;
import java.time.Duration;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    try (Connection nc = Nats.connect(url)) {
      Subscription sub = nc.subscribe("parcels.*.delivered");
      nc.publish("parcels.eu.delivered", "parcel 1".getBytes());
      nc.publish("parcels.eu.returned", "parcel 2".getBytes()); // no match
      nc.publish("parcels.us.delivered", "parcel 3".getBytes());

      for (int i = 0; i < 2; i++) {
        Message msg = sub.nextMessage(Duration.ofSeconds(5));
        String parcel = new String(msg.getData());
        String region = msg.getSubject().split("\\.")[1];
        System.out.println(parcel + " was delivered in " + region);
      }
    }
  }
}
