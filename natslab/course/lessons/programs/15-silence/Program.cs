using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);
var js = nc.CreateJetStreamContext();
await js.CreateStreamAsync(new StreamConfig("EXPORTS", ["exports"]));
// In production, the backoff steps would be seconds or minutes.
var consumer = await js.CreateConsumerAsync("EXPORTS", new ConsumerConfig("exporter")
{
    MaxDeliver = 5,
    Backoff = [TimeSpan.FromSeconds(0.2), TimeSpan.FromSeconds(0.4), TimeSpan.FromSeconds(30)],
});
(await js.PublishAsync("exports", "sales.csv")).EnsureSuccess();

while (await consumer.NextAsync<string>() is { } msg)
{
    Console.WriteLine($"{msg.Data}: attempt {msg.Metadata?.NumDelivered}");
    if (msg.Metadata?.NumDelivered < 3) continue; // no ack, so the server redelivers
    await msg.AckProgressAsync(); // repeat this during long work
    await msg.AckAsync(new AckOpts { DoubleAck = true });
    break;
}
