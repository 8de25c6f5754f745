import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });
const js = jetstream(nc);
const jsm = await js.jetstreamManager();

await jsm.streams.add({ name: "TRIPS", subjects: ["trips.*"] });
await jsm.consumers.add("TRIPS", {
  durable_name: "invoicing",
  filter_subject: "trips.finished",
  ack_policy: "explicit",
});
const trips = ["finished", "cancelled", "finished", "finished", "finished"];
for (const status of trips) await js.publish(`trips.${status}`, "a trip");

for (const name of ["worker-1", "worker-2"]) {
  const worker = await connect({ servers: process.env.NATS_URL, name });
  const consumer = await jetstream(worker).consumers.get("TRIPS", "invoicing");
  for await (const msg of await consumer.fetch({ max_messages: 2 })) {
    console.log(`${name} received message ${msg.seq}`);
    await msg.ackAck();
  }
  await worker.close();
}
await nc.drain();
