import { connect, RequestError, TimeoutError } from "@nats-io/transport-node";

const nc = await connect({ servers: process.env.NATS_URL });

nc.subscribe("math.add", {
  queue: "adders",
  callback: (error, msg) => {
    if (error) throw error;
    const [left, right] = msg.string().split("+").map(Number);
    msg.respond(String(left + right));
  },
});
const reply = await nc.request("math.add", "19+23", { timeout: 5000 });
console.log(reply.string());

try {
  await nc.request("math.divide", "1/0", { timeout: 5000 });
} catch (error) {
  if (error instanceof RequestError && error.isNoResponders()) {
    console.log("no responders"); // nothing was done
  } else if (error instanceof TimeoutError) {
    console.log("timeout"); // the work may have been done
  } else throw error;
}
await nc.drain();
