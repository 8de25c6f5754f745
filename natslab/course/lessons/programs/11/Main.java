import io.nats.client.*;
import io.nats.client.api.*;
import java.util.List;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    try (Connection nc = Nats.connect(url)) {
      var js = nc.jetStream();
      var jsm = nc.jetStreamManagement();

      jsm.addStream(StreamConfiguration.builder()
          .name("PARCELS").subjects("parcels.>")
          .maxMessages(2).discardPolicy(DiscardPolicy.New).build());

      for (String parcel : List.of("parcel 1", "parcel 2", "parcel 3")) {
        try {
          long seq = js.publish("parcels.sent", parcel.getBytes()).getSeqno();
          System.out.println(parcel + " is stored with sequence number " + seq);
        } catch (JetStreamApiException error) {
          System.out.println(parcel + " was rejected: " + error.getMessage());
        }
      }

      MessageInfo msg = jsm.getMessage("PARCELS", 2);
      System.out.println("message 2 is " + new String(msg.getData()));
    }
  }
}
