import { connect } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });

// Subscribe first: the server keeps nothing for later subscribers.
const sub = nc.subscribe("greetings.en", { max: 1, timeout: 5000 });
nc.publish("greetings.en", "hello from TypeScript");

for await (const msg of sub) console.log(msg.subject, msg.string());
await nc.drain();
