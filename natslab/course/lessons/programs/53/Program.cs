using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Client.KeyValueStore;
using NATS.Net;

const int MaxAttempts = 10;
var jobTimeout = TimeSpan.FromSeconds(600);

// Stage 1: this client never stops reconnecting.
await using var nc = new NatsClient(new NatsOpts
{
    Url = Environment.GetEnvironmentVariable("NATS_URL")!,
    Name = "billing",
    RetryOnInitialConnect = true,
    PingInterval = TimeSpan.FromSeconds(10),
});
var js = nc.CreateJetStreamContext();

// Stage 7: a signal ends the loop, but not the current job.
var stopping = false;
void Stop(PosixSignalContext signal) => signal.Cancel = stopping = true;
using var term = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);

// Stage 3: start again after an error.
while (!stopping)
{
    try { await Serve(); }
    catch (Exception error)
    {
        Console.Error.WriteLine(error.Message);
        await Task.Delay(1000);
    }
}
await nc.PingAsync(new CancellationTokenSource(2000).Token); // sends the last ack

// Stage 2: create what is missing, and leave the rest as it is.
async Task Serve()
{
    await Declare(js.CreateStreamAsync(new StreamConfig("CHARGES", ["charges"])
        { Retention = StreamConfigRetention.Workqueue }));
    await Declare(js.CreateStreamAsync(new StreamConfig("CHARGES_DLQ", ["dead.CHARGES.>"])
        { MaxMsgsPerSubject = 1 }));
    var kv = nc.CreateKeyValueStoreContext();
    await Declare(kv.CreateStoreAsync("ledger"));
    await Declare(js.CreateConsumerAsync("CHARGES", new ConsumerConfig("billing")));
    var ledger = await kv.GetStoreAsync("ledger");
    var consumer = await js.GetConsumerAsync("CHARGES", "billing");
    var pull = new NatsJSNextOpts { Expires = TimeSpan.FromSeconds(2) };
    while (!stopping)
    {
        var msg = await consumer.NextAsync<byte[]>(opts: pull);
        if (msg != null) await Settle(msg, () => Attempt(ledger, msg, consumer.Info.Config.AckWait));
        else await consumer.RefreshAsync(); // fails if the consumer is gone
    }
}

static async Task Declare<T>(ValueTask<T> creation)
{
    try { await creation; }
    catch (NatsJSApiException error) when (error.Error.ErrCode is 10058 or 10148) { } // it exists
}

// Stage 5: an ack, a nak with a growing delay, or a dead letter.
async Task Settle(INatsJSMsg<byte[]> msg, Func<Task> work)
{
    var meta = msg.Metadata!.Value;
    if (meta.NumDelivered <= MaxAttempts)
    {
        try
        {
            await work();
            await msg.AckAsync();
            return;
        }
        catch (InvalidMessage) { }
        catch (Exception error)
        {
            Console.Error.WriteLine($"will retry: {error.Message}");
            await msg.NakAsync(TimeSpan.FromSeconds(Math.Min(Math.Pow(2, meta.NumDelivered - 1), 60)));
            return;
        }
    }
    // Each has its own subject, so a second copy replaces the first.
    var subject = $"dead.CHARGES.{meta.Sequence.Stream}.{meta.Timestamp.ToUnixTimeSeconds()}";
    (await js.PublishAsync(subject, msg.Data)).EnsureSuccess();
    Console.Error.WriteLine($"dead letter: {subject}");
    await msg.AckTerminateAsync();
}

// Stage 6: in-progress acks, until the job ends or times out.
async Task Attempt(INatsKVStore ledger, INatsJSMsg<byte[]> msg, TimeSpan ackWait)
{
    using var timeout = new CancellationTokenSource(jobTimeout);
    var job = Handle(ledger, msg.Data ?? [], timeout.Token).WaitAsync(timeout.Token);
    while (await Task.WhenAny(job, Task.Delay(ackWait / 5)) != job) await msg.AckProgressAsync();
    await job;
}

// Stage 4: the ID is the key, so a repeat adds no second charge.
static async Task Handle(INatsKVStore ledger, byte[] data, CancellationToken token)
{
    Charge? charge;
    try { charge = JsonSerializer.Deserialize<Charge>(data); }
    catch (JsonException) { throw new InvalidMessage(); }
    if (charge is not ({ } id, { } cents, var seconds) || !Regex.IsMatch(id, @"^[A-Za-z0-9_-]{1,64}\z"))
        throw new InvalidMessage();
    await Task.Delay(TimeSpan.FromSeconds(seconds), token); // simulates slow work
    await ledger.PutAsync(id, cents, cancellationToken: token);
}

record Charge(string? id, long? cents, double seconds);

class InvalidMessage : Exception; // a retry cannot help
