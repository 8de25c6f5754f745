import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, JetStreamApiError, type JsMsg } from "@nats-io/jetstream";
import { Kvm, type KV } from "@nats-io/kv";
import { connect, millis } from "@nats-io/transport-node";

const MAX_ATTEMPTS = 10;
const JOB_TIMEOUT = 600 * 1000;
const NAME_IN_USE = 10058;
const CONSUMER_EXISTS = 10148;

class InvalidMessage extends Error {} // a retry cannot help

function parse(msg: JsMsg) {
  try {
    return JSON.parse(msg.string()) ?? {};
  } catch {
    throw new InvalidMessage();
  }
}

// Stage 4: the ID is the key, so a repeat adds no second charge.
async function handle(ledger: KV, msg: JsMsg, signal: AbortSignal) {
  const { id, cents, seconds = 0 } = parse(msg);
  if (typeof id !== "string" || !/^[\w-]{1,64}$/.test(id) || !Number.isInteger(cents)) {
    throw new InvalidMessage();
  }
  await sleep(seconds * 1000, null, { signal }); // simulates slow work
  await ledger.put(id, String(cents));
}

// Stage 6: in-progress acks, until the job ends or times out.
async function attempt(ledger: KV, msg: JsMsg, ackWait: number) {
  const job = new AbortController();
  const { signal } = job;
  const timer = setInterval(() => msg.working(), ackWait / 5);
  const timeout = sleep(JOB_TIMEOUT, null, { signal }).then(() => {
    throw new Error("the job timed out");
  });
  try {
    await Promise.race([handle(ledger, msg, signal), timeout]);
  } finally {
    clearInterval(timer);
    job.abort();
  }
}

// Stage 5: an ack, a nak with a growing delay, or a dead letter.
async function settle(msg: JsMsg, work: () => Promise<void>) {
  if (msg.info.deliveryCount <= MAX_ATTEMPTS) {
    try {
      await work();
      return msg.ack();
    } catch (error) {
      if (!(error instanceof InvalidMessage)) {
        console.error(`will retry: ${error}`);
        return msg.nak(1000 * Math.min(2 ** (msg.info.deliveryCount - 1), 60));
      }
    }
  }
  // Each has its own subject, so a second copy replaces the first.
  const subject = `dead.CHARGES.${msg.seq}.${msg.time.getTime()}`;
  await js.publish(subject, msg.data);
  console.error(`dead letter: ${subject}`);
  msg.term();
}

const ignore = (code: number) => (error: unknown) => {
  if (!(error instanceof JetStreamApiError && error.code === code)) throw error;
};

// Stage 2: create what is missing, and leave the rest as it is.
async function serve() {
  const { streams, consumers } = await js.jetstreamManager(false);
  await streams
    .add({ name: "CHARGES", subjects: ["charges"], retention: "workqueue" })
    .catch(ignore(NAME_IN_USE));
  await streams
    .add({ name: "CHARGES_DLQ", subjects: ["dead.CHARGES.>"], max_msgs_per_subject: 1 })
    .catch(ignore(NAME_IN_USE));
  const ledger = await new Kvm(js).create("ledger");
  await consumers
    .add("CHARGES", { durable_name: "billing", ack_policy: "explicit" })
    .catch(ignore(CONSUMER_EXISTS));
  const consumer = await js.consumers.get("CHARGES", "billing");
  const ackWait = millis((await consumer.info(true)).config.ack_wait!);
  while (!stopping) {
    const msg = await consumer.next({ expires: 2000 });
    if (msg) await settle(msg, () => attempt(ledger, msg, ackWait));
    else await consumer.info(); // fails if the consumer is gone
  }
}

// Stage 1: never stop reconnecting.
const nc = await connect({
  servers: process.env.NATS_URL?.split(","),
  name: "billing",
  waitOnFirstConnect: true,
  maxReconnectAttempts: -1,
  pingInterval: 10_000,
});
const js = jetstream(nc);

// Stage 7: a signal ends the loop, but not the current job.
let stopping = false;
for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => (stopping = true));

// Stage 3: start again after an error.
while (!stopping) {
  try {
    await serve();
  } catch (error) {
    if (nc.isClosed()) throw error;
    console.error(String(error));
    await sleep(1000);
  }
}
await nc.drain().catch(() => nc.close()); // sends the last ack
