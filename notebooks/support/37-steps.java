System.out.println("= " + nc.request("nobody", null, Duration.ofMinutes(1)));
try {
    js.publish("full", new byte[0]);
} catch (JetStreamApiException e) {
    System.out.println("= error");
}
var one = FetchConsumeOptions.builder().maxMessages(1).expiresIn(1000).build();
if (js.getConsumerContext("FULL", "idle").fetch(one).nextMessage() == null) System.out.println("= empty");
js.getConsumerContext("FULL", "busy").consume(message -> Thread.sleep(3_600_000));

var echo = nc.subscribe("echo");
nc.flush(Duration.ofMinutes(1));
System.out.println("ready");
while (nc.getStatus() == Connection.Status.CONNECTED) Thread.sleep(50);
nc.publish("echo", "buffered".getBytes());
System.out.println("published");
while (nc.getStatus() != Connection.Status.CONNECTED) Thread.sleep(50);
nc.publish("echo", "discarded".getBytes()); // it comes first only if the other one is lost
System.out.println("= " + new String(echo.nextMessage(60_000).getData()) + "\ndone");
