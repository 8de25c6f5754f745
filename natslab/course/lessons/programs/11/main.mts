import { jetstream, JetStreamApiError } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });
const js = jetstream(nc);
const jsm = await js.jetstreamManager();

await jsm.streams.add({
  name: "PARCELS", subjects: ["parcels.>"], max_msgs: 2, discard: "new",
});

for (const parcel of ["parcel 1", "parcel 2", "parcel 3"]) {
  try {
    const ack = await js.publish("parcels.sent", parcel);
    console.log(`${parcel} is stored with sequence number ${ack.seq}`);
  } catch (error) {
    if (!(error instanceof JetStreamApiError)) throw error;
    console.log(`${parcel} was rejected: ${error.message}`);
  }
}

const msg = await jsm.streams.getMessage("PARCELS", { seq: 2 });
console.log("message 2 is", msg?.string());
await nc.drain();
