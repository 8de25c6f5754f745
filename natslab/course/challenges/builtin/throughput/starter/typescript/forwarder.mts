// A forwarder for the challenge "Throughput". README.md has the contract.

import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const cloud = jetstream(nc, { domain: "cloud", timeout: 2000 });
const stream = await (await jetstreamManager(nc)).streams.find("readings.*");
const readings = await jetstream(nc).consumers.get(stream); // without a name, it is an ordered consumer

for await (const msg of await readings.consume()) {
  console.log("received", msg.string().slice(0, 80));
  // your code here
}
