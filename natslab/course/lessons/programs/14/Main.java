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
          .name("TRIPS").subjects("trips.*").build());
      jsm.createConsumer("TRIPS", ConsumerConfiguration.builder()
          .durable("invoicing").filterSubject("trips.finished").build());
      for (String status : List.of(
          "finished", "cancelled", "finished", "finished", "finished")) {
        js.publish("trips." + status, "a trip".getBytes());
      }

      for (String name : List.of("worker-1", "worker-2")) {
        var options = Options.builder().server(url).connectionName(name);
        try (Connection worker = Nats.connect(options.build())) {
          var consumer = worker.getConsumerContext("TRIPS", "invoicing");
          var batch = consumer.fetchMessages(2);
          for (Message msg; (msg = batch.nextMessage()) != null; ) {
            long seq = msg.metaData().streamSequence();
            System.out.println(name + " received message " + seq);
            msg.ackSync(Duration.ofSeconds(5));
          }
        }
      }
    }
  }
}
