await nc.request("nobody").catch(() => console.log("= error"));
await js.publish("full").catch(() => console.log("= error"));
const idle = await js.consumers.get("FULL", "idle");
const batch = await idle.fetch({ max_messages: 1, expires: 1000 });
if ((await batch[Symbol.asyncIterator]().next()).done) console.log("= empty");
const busy = await (await js.consumers.get("FULL", "busy")).consume();
await busy[Symbol.asyncIterator]().next();

nc.subscribe("echo", { max: 1, callback: (_, first) => console.log(`= ${first.string()}\ndone`) });
console.log("ready");
for await (const { type } of nc.status()) {
  if (type === "disconnect") {
    nc.publish("echo", "buffered");
    console.log("published");
  }
  // It comes first only if the other one is lost.
  if (type === "reconnect") nc.publish("echo", "discarded");
}
