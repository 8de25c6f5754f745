// The service for the challenge "Notifications". README.md has the contract.

import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const js = jetstream(nc, { timeout: 2000 });

/** Create the service's storage, and subscribe to its requests. */
async function prepare(): Promise<void> {
  // your code here
}

/** Notify the recipients of one event. */
async function notify(event: Record<string, any>): Promise<void> {
  console.log("received", event);
  // your code here
}

await prepare();
const consumer = await js.consumers.get("EVENTS", "notifier");
// The short expiry makes the client replace a pull request that was lost with its server.
for await (const msg of await consumer.consume({ max_messages: 1, expires: 2000 })) {
  try {
    await notify(msg.json());
    msg.ack();
  } catch (error) {
    console.log(`will try again: ${error}`);
    msg.nak(300);
  }
}
