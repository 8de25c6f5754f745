import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });
const js = jetstream(nc);
const jsm = await js.jetstreamManager();

await jsm.streams.add({ name: "REFUNDS", subjects: ["refunds"] });
await jsm.consumers.add("REFUNDS", {
  durable_name: "payout", ack_policy: "explicit",
});
for (const amount of ["lots", "5000", "25"]) await js.publish("refunds", amount);

let balance = 100;
const consumer = await js.consumers.get("REFUNDS", "payout");
for await (const msg of await consumer.fetch({ max_messages: 3 })) {
  if (!/^\d+$/.test(msg.string())) {
    msg.term(); // a retry cannot help
  } else if (Number(msg.string()) > balance) {
    msg.nak(3_600_000); // a retry may succeed later; in milliseconds
  } else {
    balance -= Number(msg.string());
    await msg.ackAck(); // only after the work is done
  }
}

const info = await consumer.info();
console.log(`balance: ${balance}, ack pending: ${info.num_ack_pending}`);
await nc.drain();
