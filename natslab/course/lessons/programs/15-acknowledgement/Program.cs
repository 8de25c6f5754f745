using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);
var js = nc.CreateJetStreamContext();
await js.CreateStreamAsync(new StreamConfig("REFUNDS", ["refunds"]));
var consumer = await js.CreateConsumerAsync("REFUNDS", new ConsumerConfig("payout"));
foreach (var amount in new[] { "lots", "5000", "25" })
    (await js.PublishAsync("refunds", amount)).EnsureSuccess();

uint balance = 100;
await foreach (var msg in consumer.FetchAsync<string>(new() { MaxMsgs = 3 }))
{
    if (!uint.TryParse(msg.Data, out var amount))
        await msg.AckTerminateAsync(); // a retry cannot help
    else if (amount > balance)
        await msg.NakAsync(TimeSpan.FromHours(1)); // a retry may succeed later
    else
    {
        balance -= amount;
        await msg.AckAsync(new AckOpts { DoubleAck = true }); // only after the work is done
    }
}

await consumer.RefreshAsync();
Console.WriteLine($"balance: {balance}, ack pending: {consumer.Info.NumAckPending}");
