import { jetstream } from "@nats-io/jetstream";
import { connect, nanos } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });
const js = jetstream(nc);
const jsm = await js.jetstreamManager();

await jsm.streams.add({ name: "EXPORTS", subjects: ["exports"] });
// In production, the backoff steps would be seconds or minutes.
await jsm.consumers.add("EXPORTS", {
  durable_name: "exporter", ack_policy: "explicit",
  backoff: [200, 400, 30_000].map(nanos), max_deliver: 5,
});
await js.publish("exports", "sales.csv");

const consumer = await js.consumers.get("EXPORTS", "exporter");
for (let msg; (msg = await consumer.next()); ) {
  console.log(`${msg.string()}: attempt ${msg.info.deliveryCount}`);
  if (msg.info.deliveryCount < 3) continue; // no ack, so the server redelivers
  msg.working(); // repeat this during long work
  await msg.ackAck();
  break;
}
await nc.drain();
