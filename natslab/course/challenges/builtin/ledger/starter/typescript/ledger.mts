// The service for the challenge "Financial ledger". README.md has the contract.

import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const js = jetstream(nc, { timeout: 1000 });
const balances = new Map<string, number>();
const WRONG_LAST_SEQUENCE = [10071, 10164]; // JetStream's error codes for a failed expectation

/** Return the reply to a transfer. */
async function transfer(entry: Record<string, any>): Promise<object> {
  // your code here
  return { status: "rejected" };
}

/** Return the reply to a balance request. */
async function balance(request: { account: string }): Promise<object> {
  // your code here
  return { balance: balances.get(request.account) ?? 0 };
}

for await (const msg of nc.subscribe("ledger.*", { queue: "ledger" })) {
  try {
    const reply = msg.subject === "ledger.transfer" ? transfer(msg.json()) : balance(msg.json());
    msg.respond(JSON.stringify(await reply));
  } catch (error) {
    console.log(`no reply, so the client will try again: ${error}`);
  }
}
