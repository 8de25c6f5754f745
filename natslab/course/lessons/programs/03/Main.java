import io.nats.client.*;
import java.util.concurrent.*;

public class Main {
  public static void main(String[] args) throws Exception {
    String url = System.getenv("NATS_URL");
    var options = Options.builder().server(url)
        .reportNoResponders().useTimeoutException().build();
    try (Connection nc = Nats.connect(options)) {
      nc.createDispatcher().subscribe("math.add", "adders", msg -> {
        String[] terms = new String(msg.getData()).split("\\+");
        int sum = Integer.parseInt(terms[0]) + Integer.parseInt(terms[1]);
        nc.publish(msg.getReplyTo(), String.valueOf(sum).getBytes());
      });
      Message reply = nc.request("math.add", "19+23".getBytes()).get();
      System.out.println(new String(reply.getData()));

      try {
        nc.request("math.divide", "1/0".getBytes()).get();
      } catch (ExecutionException error) {
        if (error.getCause() instanceof JetStreamStatusException) {
          System.out.println("no responders"); // nothing was done
        } else if (error.getCause() instanceof TimeoutException) {
          System.out.println("timeout"); // the work may have been done
        } else throw error;
      }
    }
  }
}
