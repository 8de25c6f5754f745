// A worker for the challenge "Work queue". README.md has the contract.

using System.Text;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Net;

await using var nc = new NatsClient(new NatsOpts
{
    Url = Environment.GetEnvironmentVariable("NATS_URL")!,
    ReconnectWaitMin = TimeSpan.FromMilliseconds(200),
    RequestTimeout = TimeSpan.FromSeconds(2),
});
var js = nc.CreateJetStreamContext();
INatsJSConsumer? consumer = null;
var pull = new NatsJSNextOpts { Expires = TimeSpan.FromSeconds(2) };
while (true)
{
    try
    {
        consumer ??= await js.GetConsumerAsync("JOBS", "workers");
        if (await consumer.NextAsync<byte[]>(opts: pull) is { } msg)
        {
            await Handle(js, msg);
            await msg.AckAsync();
        }
    }
    catch (Exception error) // a job without an ack is redelivered
    {
        Console.WriteLine($"will try again: {error.Message}");
        await Task.Delay(50);
    }
}

// Processes one job. A rejected publish throws only if you call EnsureSuccess() on its result.
static async Task Handle(INatsJSContext js, INatsJSMsg<byte[]> msg)
{
    var payload = msg.Data ?? [];
    Console.WriteLine($"received {Encoding.UTF8.GetString(payload)}");
    // your code here
}
