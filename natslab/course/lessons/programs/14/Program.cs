using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Net;

var url = Environment.GetEnvironmentVariable("NATS_URL")!;
await using var nc = new NatsClient(url);
var js = nc.CreateJetStreamContext();
await js.CreateStreamAsync(new StreamConfig("TRIPS", ["trips.*"]));
await js.CreateConsumerAsync("TRIPS",
    new ConsumerConfig("invoicing") { FilterSubject = "trips.finished" });
foreach (var status in new[] { "finished", "cancelled", "finished", "finished", "finished" })
    (await js.PublishAsync($"trips.{status}", "a trip")).EnsureSuccess();

foreach (var name in new[] { "worker-1", "worker-2" })
{
    await using var worker = new NatsClient(url, name);
    var consumer = await worker.CreateJetStreamContext().GetConsumerAsync("TRIPS", "invoicing");
    await foreach (var msg in consumer.FetchAsync<string>(new() { MaxMsgs = 2 }))
    {
        Console.WriteLine($"{name} received message {msg.Metadata?.Sequence.Stream}");
        await msg.AckAsync(new AckOpts { DoubleAck = true });
    }
}
