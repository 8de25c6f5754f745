// Processes batches concurrently; an expected subject sequence of 0 keeps results unique, and invalid jobs are terminated.

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const WRONG_LAST_SEQUENCE = 10071;

const nc = await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1, reconnectTimeWait: 200 });
const js = jetstream(nc, { timeout: 2000 });

/** Return the job in a payload, or null if it is invalid. */
function parseJob(payload) {
  try {
    const job = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(payload));
    return typeof job?.id === "string" && typeof job.data === "string" ? job : null;
  } catch {
    return null;
  }
}

/** Store a job's result, unless its subject already has one. */
async function storeResult({ id, data }) {
  const sha256 = createHash("sha256").update(data).digest("hex");
  try {
    await js.publish(`results.${id}`, JSON.stringify({ sha256, id }), { expect: { lastSubjectSequence: 0 } });
  } catch (error) {
    if (error.code !== WRONG_LAST_SEQUENCE) throw error;
  }
}

/** Store a message's outcome and remove it from the queue. After an error, the ack wait redelivers it. */
async function handleMessage(msg) {
  try {
    const job = parseJob(msg.data);
    if (job) {
      await storeResult(job);
      await msg.ackAck({ timeout: 2000 });
    } else {
      await js.publish("dead.jobs", msg.data, { msgID: `sequence-${msg.seq}` });
      msg.term("invalid job");
    }
  } catch (error) {
    console.log(`message ${msg.seq} will be redelivered: ${error}`);
  }
}

for (;;) {
  try {
    const consumer = await js.consumers.get("JOBS", "workers");
    for (;;) {
      const handlers = [];
      for await (const msg of await consumer.fetch({ max_messages: 8, expires: 2000 })) {
        handlers.push(handleMessage(msg));
      }
      await Promise.all(handlers);
    }
  } catch (error) {
    console.log(`the pull failed: ${error}`);
    await sleep(200);
  }
}
