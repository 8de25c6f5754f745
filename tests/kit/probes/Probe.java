import io.nats.client.*;
import io.nats.client.api.ConsumerConfiguration;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.*;

/** Performs the experiment that its argument names with nats.java. Each result is a line that begins with "=". */
public class Probe {
    static final String SERVER = System.getenv("SERVER");

    static Options.Builder options() {
        return Options.builder().server(SERVER).errorListener(new ErrorListener() {})
            .userInfo(System.getenv("NATS_USER"), System.getenv("NATS_PASSWORD"));
    }

    static Connection connect() throws Exception {
        return Nats.connect(options().build());
    }

    static ConsumerContext getConsumer() throws Exception {
        return connect().getConsumerContext("JOBS", "pull");
    }

    public static void main(String[] args) {
        try {
            run(args[0]);
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1); // an open connection would keep it running
        }
    }

    static void run(String experiment) throws Exception {
        switch (experiment) {
            case "reconnect" -> {
                var nc = Nats.connect(options().reconnectWait(Duration.ofMillis(1)).reconnectJitter(Duration.ofMillis(1)).build());
                System.out.println("= ready");
                while (nc.getStatus() != Connection.Status.CLOSED) Thread.sleep(50);
                System.exit(0);
            }
            case "first_connect" -> {
                try {
                    connect();
                    System.out.println("= connected");
                } catch (IOException e) {
                    System.out.println("= error");
                }
            }
            case "url_login" -> Nats.connect(SERVER.replace("//", "//ann:secret@"));
            case "pending" -> {
                var nc = connect();
                var flood = nc.subscribe("flood");
                nc.createDispatcher(msg -> {
                    nc.publish(msg.getReplyTo(), null);
                    if (msg.getData().length > 0) System.out.println("= " + flood.getPendingMessageCount());
                }).subscribe("sync");
            }
            case "request_timeout" -> {
                var blocking = Arrays.stream(Connection.class.getMethods())
                    .filter(method -> method.getName().equals("request") && method.getReturnType() == Message.class).toList();
                if (!blocking.isEmpty() && blocking.stream().allMatch(m -> Arrays.asList(m.getParameterTypes()).contains(Duration.class))) {
                    System.out.println("= you pass it");
                }
            }
            case "auto_ack" -> {
                var nc = connect();
                var received = new CountDownLatch(6);
                MessageHandler handle = msg -> received.countDown();
                nc.jetStream().subscribe(null, nc.createDispatcher(), handle, false, PushSubscribeOptions.bind("JOBS", "push"));
                nc.jetStream().subscribe(null, nc.createDispatcher(), handle, true, PushSubscribeOptions.bind("JOBS", "asked"));
                nc.getConsumerContext("JOBS", "pull").consume(handle); // last, because the messages come after its pull
                received.await();
                nc.flush(Duration.ofMinutes(1));
                System.out.println("= pull\n= push\n= asked");
                System.exit(0);
            }
            case "drain" -> {
                var nc = connect();
                CountDownLatch started = new CountDownLatch(1), finished = new CountDownLatch(1);
                nc.createDispatcher(msg -> {
                    started.countDown();
                    Thread.sleep(3000);
                    finished.countDown();
                }).subscribe("work");
                nc.publish("work", null);
                started.await();
                var future = nc.drain(Duration.ofMinutes(1));
                boolean hasWaited = finished.getCount() == 0;
                future.get();
                System.out.println(hasWaited ? "= yes" : finished.getCount() == 0 ? "= its future does" : "= no");
            }
            case "ack_wait" -> {
                var config = ConsumerConfiguration.builder().durable("number").ackWait(5000).build();
                connect().jetStreamManagement().addOrUpdateConsumer("JOBS", config);
                System.exit(0);
            }
            case "consume" -> getConsumer().consume(msg -> {});

            // The options that remedies name.
            case "prefetch" -> getConsumer().consume(ConsumeOptions.builder().batchSize(7).build(), msg -> {});
            case "pull_too_small" -> {
                getConsumer().consume(ConsumeOptions.builder().batchBytes(7000).build(), msg -> {});
                getConsumer().fetch(FetchConsumeOptions.builder().maxBytes(8000).build());
            }
            case "redelivered" -> {
                var msg = getConsumer().next();
                msg.inProgress();
            }
            case "nak" -> {
                var msg = getConsumer().next();
                msg.nakWithDelay(Duration.ofSeconds(7));
            }
            case "duplicate" -> {
                connect().jetStream().publish("jobs", null, PublishOptions.builder().messageId("seven").build());
                System.exit(0);
            }
            case "no_echo" -> {
                connect();
                Nats.connect(options().noEcho().build());
            }
            case "no_responders" -> {
                for (var nc : new Connection[] {connect(), Nats.connect(options().reportNoResponders().build())}) {
                    nc.subscribe("silent");
                    for (var subject : new String[] {"nobody", "silent"}) {
                        var timeout = Duration.ofSeconds(2);
                        var future = nc.requestWithTimeout(subject, null, timeout).handle((reply, error) -> error);
                        System.out.println("= " + nc.request(subject, null, timeout) + " " + future.get());
                    }
                }
                System.exit(0);
            }
            default -> throw new IllegalArgumentException("no such experiment");
        }
    }
}
