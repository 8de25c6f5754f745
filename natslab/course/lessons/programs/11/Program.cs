using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Net;

await using var nc = new NatsClient(Environment.GetEnvironmentVariable("NATS_URL")!);
var js = nc.CreateJetStreamContext();
var stream = await js.CreateStreamAsync(new StreamConfig("PARCELS", ["parcels.>"])
    { MaxMsgs = 2, Discard = StreamConfigDiscard.New });

foreach (var parcel in new[] { "parcel 1", "parcel 2", "parcel 3" })
{
    var ack = await js.PublishAsync("parcels.sent", parcel);
    Console.WriteLine(ack.Error is { } error
        ? $"{parcel} was rejected: {error.Description}"
        : $"{parcel} is stored with sequence number {ack.Seq}");
}

var stored = await stream.GetAsync(new StreamMsgGetRequest { Seq = 2 });
Console.WriteLine($"message 2 is {System.Text.Encoding.UTF8.GetString(stored.Message.Data.Span)}");
