using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);
await using var sub = await nc.Connection.SubscribeCoreAsync<string>("parcels.*.delivered");

await nc.PublishAsync("parcels.eu.delivered", "parcel 1");
await nc.PublishAsync("parcels.eu.returned", "parcel 2"); // no match
await nc.PublishAsync("parcels.us.delivered", "parcel 3");

for (var i = 0; i < 2; i++)
{
    var msg = await sub.Msgs.ReadAsync(new CancellationTokenSource(5000).Token);
    Console.WriteLine($"{msg.Data} was delivered in {msg.Subject.Split('.')[1]}");
}
