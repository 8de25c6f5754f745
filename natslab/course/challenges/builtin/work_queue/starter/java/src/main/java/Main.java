// A worker for the challenge "Work queue". README.md has the contract.

import io.nats.client.*;
import java.nio.charset.StandardCharsets;
import java.time.Duration;

public class Main {
  /** Processes one job. For JSON, the project has com.google.gson. */
  static void handle(JetStream js, Message msg) throws Exception {
    System.out.println("received " + new String(msg.getData(), StandardCharsets.UTF_8));
    // your code here
  }

  public static void main(String[] args) throws Exception {
    Options options = Options.builder().server(System.getenv("NATS_URL"))
        .maxReconnects(-1).reconnectWait(Duration.ofMillis(200)).build();
    try (Connection nc = Nats.connect(options)) {
      ConsumerContext consumer = nc.getConsumerContext("JOBS", "workers");
      while (true) {
        try {
          Message msg = consumer.next(Duration.ofSeconds(2));
          if (msg != null) {
            handle(nc.jetStream(), msg);
            msg.ack();
          }
        } catch (Exception error) { // a job without an ack is redelivered
          System.out.println("will try again: " + error);
          Thread.sleep(50);
        }
      }
    }
  }
}
