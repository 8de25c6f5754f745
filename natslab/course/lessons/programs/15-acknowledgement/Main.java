import io.nats.client.*;
import io.nats.client.api.*;
import java.time.Duration;
import java.util.List;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    try (Connection nc = Nats.connect(url)) {
      var js = nc.jetStream();
      var jsm = nc.jetStreamManagement();

      jsm.addStream(StreamConfiguration.builder()
          .name("REFUNDS").subjects("refunds").build());
      jsm.createConsumer("REFUNDS",
          ConsumerConfiguration.builder().durable("payout").build());
      for (String amount : List.of("lots", "5000", "25")) {
        js.publish("refunds", amount.getBytes());
      }

      long balance = 100;
      var consumer = js.getConsumerContext("REFUNDS", "payout");
      var batch = consumer.fetchMessages(3);
      for (Message msg; (msg = batch.nextMessage()) != null; ) {
        String amount = new String(msg.getData());
        if (!amount.matches("\\d{1,18}")) {
          msg.term(); // a retry cannot help
        } else if (Long.parseLong(amount) > balance) {
          msg.nakWithDelay(Duration.ofHours(1)); // a retry may succeed later
        } else {
          balance -= Long.parseLong(amount);
          msg.ackSync(Duration.ofSeconds(5)); // only after the work is done
        }
      }

      long pending = consumer.getConsumerInfo().getNumAckPending();
      System.out.println("balance: " + balance + ", ack pending: " + pending);
    }
  }
}
