// A NestJS microservice that takes half a second to reply. `--graceful` turns on `gracefulShutdown`.
const { setTimeout: sleep } = require("node:timers/promises");
const { Controller, Module } = require("@nestjs/common");
const { NestFactory } = require("@nestjs/core");
const { MessagePattern, Transport } = require("@nestjs/microservices");

class Prices {
  async price() {
    await sleep(500);
    return 5;
  }
}
class Shop {}

// Node.js has no decorator syntax, so the decorators are called as functions.
MessagePattern("price")(Prices.prototype, "price", Object.getOwnPropertyDescriptor(Prices.prototype, "price"));
Controller()(Prices);
Module({ controllers: [Prices] })(Shop);

async function main() {
  const options = { servers: [process.env.NATS_URL], queue: "prices" };
  if (process.argv.includes("--graceful")) {
    // The default grace period of ten seconds would last until SIGKILL.
    Object.assign(options, { gracefulShutdown: true, gracePeriod: 3000 });
  }
  const app = await NestFactory.createMicroservice(Shop, { transport: Transport.NATS, options });
  app.enableShutdownHooks();
  await app.listen();
}

main();
