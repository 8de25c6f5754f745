import io.nats.client.*;
import io.nats.client.api.*;
import io.nats.client.support.*;
import java.time.Duration;
import java.util.concurrent.*;

public class Main {
  static final int MAX_ATTEMPTS = 10;
  static final Duration JOB_TIMEOUT = Duration.ofSeconds(600);
  static final ExecutorService jobs = Executors.newCachedThreadPool();
  static volatile boolean stopping;

  static class InvalidMessage extends Exception {} // a retry cannot help

  // Stage 4: the ID is the key, so a repeat adds no second charge.
  static long handle(KeyValue ledger, byte[] data) throws Exception {
    JsonValue charge;
    try {
      charge = JsonParser.parse(data);
    } catch (JsonParseException error) {
      throw new InvalidMessage();
    }
    String id = JsonValueUtils.readString(charge, "id");
    Long cents = JsonValueUtils.readLong(charge, "cents");
    if (id == null || !id.matches("[\\w-]{1,64}") || cents == null) {
      throw new InvalidMessage();
    }
    // Simulates slow work.
    Number seconds = JsonValueUtils.read(charge, "seconds", v -> v == null ? null : v.number);
    if (seconds != null) TimeUnit.MILLISECONDS.sleep((long) (seconds.doubleValue() * 1000));
    return ledger.put(id, cents);
  }

  // Stage 6: in-progress acks, until the job ends or times out.
  static void attempt(KeyValue ledger, Message msg, Duration ackWait) throws Exception {
    Future<?> job = jobs.submit(() -> handle(ledger, msg.getData()));
    long step = ackWait.toMillis() / 5;
    for (long left = JOB_TIMEOUT.toMillis(); left > 0; left -= step) {
      try {
        job.get(Math.min(step, left), TimeUnit.MILLISECONDS);
        return;
      } catch (TimeoutException stillRunning) {
        if (left > step) msg.inProgress();
      }
    }
    job.cancel(true);
    throw new TimeoutException();
  }

  // Stage 5: an ack, a nak with a growing delay, or a dead letter.
  static void process(JetStream js, KeyValue ledger, Message msg, Duration ackWait)
      throws Exception {
    var meta = msg.metaData();
    if (meta.deliveredCount() <= MAX_ATTEMPTS) {
      try {
        attempt(ledger, msg, ackWait);
        msg.ack();
        return;
      } catch (ExecutionException | TimeoutException error) {
        if (!(error.getCause() instanceof InvalidMessage)) {
          System.err.println("will retry: " + error);
          msg.nakWithDelay(Math.min(1000L << (meta.deliveredCount() - 1), 60_000));
          return;
        }
      }
    }
    // Each has its own subject, so a second copy replaces the first.
    String id = meta.streamSequence() + "." + meta.timestamp().toEpochSecond();
    js.publish("dead.CHARGES." + id, msg.getData());
    System.err.println("dead letter: dead.CHARGES." + id);
    msg.term();
  }

  // Stage 2: create what is missing, and leave the rest as it is.
  static void declare(Callable<?> create) throws Exception {
    try {
      create.call();
    } catch (JetStreamApiException error) {
      int code = error.getApiErrorCode();
      if (code != 10058 && code != 10148) throw error; // not "already exists"
    }
  }

  static void serve(Connection nc) throws Exception {
    var jsm = nc.jetStreamManagement();
    declare(() -> jsm.addStream(StreamConfiguration.builder().name("CHARGES")
        .subjects("charges").retentionPolicy(RetentionPolicy.WorkQueue).build()));
    declare(() -> jsm.addStream(StreamConfiguration.builder().name("CHARGES_DLQ")
        .subjects("dead.CHARGES.>").maxMessagesPerSubject(1).build()));
    declare(() -> nc.keyValueManagement()
        .create(KeyValueConfiguration.builder().name("ledger").build()));
    declare(() -> jsm.createConsumer("CHARGES",
        ConsumerConfiguration.builder().durable("billing").build()));
    var ledger = nc.keyValue("ledger");
    var consumer = nc.getConsumerContext("CHARGES", "billing");
    var ackWait = consumer.getCachedConsumerInfo().getConsumerConfiguration().getAckWait();
    while (!stopping) {
      Message msg = consumer.next(Duration.ofSeconds(2));
      if (msg != null) process(nc.jetStream(), ledger, msg, ackWait);
      else consumer.getConsumerInfo(); // fails if the consumer is gone
    }
  }

  public static void main(String[] args) throws Exception {
    // Stage 1: never stop reconnecting.
    Connection nc = Nats.connectReconnectOnConnect(Options.builder()
        .server(System.getenv("NATS_URL")).connectionName("billing")
        .maxReconnects(-1).pingInterval(Duration.ofSeconds(10)).build());
    // Stage 7: a signal ends the loop, but not the current job.
    var finished = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      finished.join();
    }));
    try (nc) {
      while (!stopping) { // Stage 3: start again after an error.
        try {
          serve(nc);
        } catch (Exception error) {
          if (nc.getStatus() == Connection.Status.CLOSED) throw error;
          System.err.println(error);
          Thread.sleep(1000);
        }
      }
      nc.flush(Duration.ofSeconds(2)); // sends the last ack
    } finally {
      jobs.shutdownNow();
      finished.complete(null);
    }
  }
}
