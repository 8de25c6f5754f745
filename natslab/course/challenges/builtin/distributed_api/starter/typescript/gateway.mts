// The gateway for the challenge "Distributed API". README.md has the contract.

import { connect, headers, type Msg } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const ERROR = "Nats-Service-Error-Code";

function replyError(msg: Msg, code: string): void {
  const fields = headers();
  fields.set(ERROR, code);
  msg.respond("", { headers: fields });
}

/** Handle a request. The loop below calls this for one message at a time. */
async function receive(msg: Msg): Promise<void> {
  // your code here
  replyError(msg, "503");
}

const requests = nc.subscribe("api.product", { queue: "gateway" });
for (const signal of ["SIGTERM", "SIGINT"]) process.once(signal, () => requests.drain());
for await (const msg of requests) await receive(msg);
// your code here
await nc.drain();
