using NATS.Client.Core;
using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);
await using var sub = await nc.Connection.SubscribeCoreAsync<string>("math.add", "adders");
_ = Task.Run(async () =>
{
    await foreach (var msg in sub.Msgs.ReadAllAsync())
        await msg.ReplyAsync(msg.Data!.Split('+').Sum(int.Parse));
});

var reply = await nc.RequestAsync<string, int>("math.add", "19+23");
Console.WriteLine(reply.Data);

try
{
    await nc.RequestAsync<string, int>("math.divide", "1/0");
}
catch (NatsNoRespondersException)
{
    Console.WriteLine("no responders"); // nothing was done
}
catch (NatsNoReplyException)
{
    Console.WriteLine("timeout"); // the work may have been done
}
