// The checkout service for the challenge "E-commerce". README.md has the contract.

import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const js = jetstream(nc, { timeout: 2000 });

/** Send a request to the stock or payment service, and return whether it succeeded. */
async function call(subject: string, request: object): Promise<boolean> {
  const reply = await nc.request(subject, JSON.stringify(request), { timeout: 1000 });
  return reply.json<{ ok: boolean }>().ok;
}

/** Process one order. */
async function checkOut(order: Record<string, any>): Promise<void> {
  console.log("received", order);
  // your code here
}

const consumer = await js.consumers.get("ORDERS", "checkout");
// The short expiry makes the client replace a pull request that was lost with its server.
for await (const msg of await consumer.consume({ max_messages: 1, expires: 2000 })) {
  try {
    await checkOut(msg.json());
    msg.ack();
  } catch (error) {
    console.log(`will try again: ${error}`);
    msg.nak(300);
  }
}
