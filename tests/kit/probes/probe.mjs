// Performs the experiment that its argument names with nats.js. Each result is a line that begins with "=".
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const require = createRequire(import.meta.url); // unlike import, it searches NODE_PATH
const nats = require("@nats-io/transport-node");
const { jetstream, jetstreamManager } = require("@nats-io/jetstream");

const { SERVER: servers, NATS_USER: user, NATS_PASSWORD: pass } = process.env;
const connect = (options) => nats.connect({ servers, user, pass, ...options });
const getConsumer = async () => jetstream(await connect()).consumers.get("JOBS", "pull");

async function timeRequests(...options) {
  const nc = await connect();
  nc.subscribe("silent");
  for (;;) {
    const start = performance.now();
    await nc.request("silent", "", ...options).catch(() => console.log(`= ${(performance.now() - start) / 1000}`));
  }
}

const experiments = {
  async reconnect() {
    const nc = await connect({ reconnectTimeWait: 1, reconnectJitter: 0 });
    console.log("= ready");
    await nc.closed();
  },
  first_connect: () => connect().then(() => console.log("= connected"), () => console.log("= error")),
  url_login: () => nats.connect({ servers: servers.replace("//", "//ann:secret@") }),
  async pending() {
    const nc = await connect();
    const flood = nc.subscribe("flood");
    for await (const msg of nc.subscribe("sync")) {
      msg.respond();
      if (msg.data.length) console.log(`= ${flood.getPending()}`);
    }
  },
  request_timeout: timeRequests,
  async auto_ack() {
    const nc = await connect();
    const { consumers } = jetstream(nc);
    for (const consumer of [await consumers.get("JOBS", "pull"), await consumers.getPushConsumer("JOBS", "push")]) {
      await new Promise((resolve) => consumer.consume({ callback: (msg) => void (msg.seq === 2 && resolve()) }));
    }
    await nc.flush();
    console.log("= pull\n= push");
    process.exit();
  },
  async drain() {
    const nc = await connect();
    let finished = 0;
    const startHandler = (subscribe) => new Promise((started) => {
      subscribe(async () => {
        started();
        await sleep(3000);
        finished++;
      });
    });
    const handlers = [
      startHandler((callback) => nc.subscribe("work", { callback })),
      startHandler(async (handle) => {
        for await (const msg of nc.subscribe("work")) await handle(msg);
      }),
    ];
    nc.publish("work");
    await Promise.all(handlers);
    await nc.drain();
    console.log(`= ${["no", "for one kind", "yes"][finished]}`);
  },
  async ack_wait() {
    const jsm = await jetstreamManager(await connect());
    await jsm.consumers.add("JOBS", { durable_name: "number", ack_policy: "explicit", ack_wait: 5000 });
    process.exit();
  },
  consume: async () => (await getConsumer()).consume({ callback() {} }),

  // The options that remedies name.
  prefetch: async () => (await getConsumer()).consume({ max_messages: 7, callback() {} }),
  async redelivered() {
    const msg = await (await getConsumer()).next();
    msg.working();
  },
  async nak() {
    const msg = await (await getConsumer()).next();
    msg.nak(7000);
  },
  async duplicate() {
    await jetstream(await connect()).publish("jobs", "", { msgID: "seven" });
    process.exit();
  },
  async no_echo() {
    await connect();
    await connect({ noEcho: true });
  },
  slow_reply: () => timeRequests({ timeout: 2000 }),
};
await experiments[process.argv[2]]();
