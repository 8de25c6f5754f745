using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);

// Subscribe first: the server keeps nothing for later subscribers.
await using var sub = await nc.Connection.SubscribeCoreAsync<string>("greetings.en");
await nc.PublishAsync("greetings.en", "hello from C#");

var msg = await sub.Msgs.ReadAsync(new CancellationTokenSource(5000).Token);
Console.WriteLine($"{msg.Subject} {msg.Data}");
