// A worker for the challenge "Work queue". README.md has the contract.

import { jetstream, type JsMsg } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const js = jetstream(nc, { timeout: 2000 });

/** Process one job. */
async function handle(msg: JsMsg): Promise<void> {
  console.log("received", msg.string());
  // your code here
}

const consumer = await js.consumers.get("JOBS", "workers");
// The short expiry makes the client replace a pull request that was lost with its server.
for await (const msg of await consumer.consume({ max_messages: 1, expires: 2000 })) {
  try {
    await handle(msg);
    msg.ack();
  } catch (error) {
    console.log(`will try again: ${error}`);
    msg.nak(300);
  }
}
