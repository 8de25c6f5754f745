import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });

const sub = nc.subscribe("parcels.*.delivered", { max: 2 });
nc.publish("parcels.eu.delivered", "parcel 1");
nc.publish("parcels.eu.returned", "parcel 2"); // no match
nc.publish("parcels.us.delivered", "parcel 3");

for await (const msg of sub) {
  const [, region] = msg.subject.split(".");
  console.log(`${msg.string()} was delivered in ${region}`);
}
await nc.drain();
