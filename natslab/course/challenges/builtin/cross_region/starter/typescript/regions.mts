// The setup and the failover for the challenge "Cross-region replication". README.md has the contract.

import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const jsm = await jetstreamManager(nc, { timeout: 3000, checkAPI: false });
const REGIONS = ["east", "west"];

/** Create the streams, unless they exist. */
async function setUp(): Promise<void> {
  console.log("setting up");
  // your code here
}

/** Make the surviving region accept the orders of the region `lost`. */
async function failOver(lost: string): Promise<void> {
  console.log("failing over from", lost);
  // your code here
}

for await (const msg of nc.subscribe("regions.*")) {
  try {
    if (msg.subject === "regions.setup") await setUp();
    if (msg.subject === "regions.failover") await failOver(msg.json<{ lost: string }>().lost);
    msg.respond("{}");
  } catch (error) {
    msg.respond(JSON.stringify({ error: String(error) }));
  }
}
