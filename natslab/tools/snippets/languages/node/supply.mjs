// Runs a snippet with a Supply (analysis.py). The names are globals, so that its lines stay as they are.
import assert from 'node:assert';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';

const POLL_INTERVAL = 100; // ms
const supply = JSON.parse(process.argv.splice(1, 2)[1]);
const file = process.argv[1];
const require = createRequire(file);
const connections = [];
let hasFinished = false;

const VALUES = {
  nc: () => require(supply.client).connect({ servers: process.env.NATS_URL }),
  js: ({ nc }) => nc.jetstream?.() ?? require('@nats-io/jetstream').jetstream(nc),
  jsm: ({ nc }) => nc.jetstreamManager?.() ?? require('@nats-io/jetstream').jetstreamManager(nc),
  require: () => require,
  sc: () => require('nats').StringCodec(),
  jc: () => require('nats').JSONCodec(),
  subj: () => 'example',
  t: () => ({ log: console.log, is: assert.strictEqual }),
  ns: () => ({ port: 4222 }),
  Deno: () => ({
    args: process.argv.slice(2),
    env: { get: name => process.env[name], has: name => name in process.env, toObject: () => ({ ...process.env }) },
    exit: process.exit,
    readFile: fs.promises.readFile,
    readTextFile: name => fs.promises.readFile(name, 'utf8'),
  }),
};

function trackConnections() {
  const { NatsConnectionImpl } = createRequire(require.resolve(supply.client))(
    supply.client === 'nats' ? './lib/nats-base-client/nats' : '@nats-io/nats-core/internal',
  );
  const { connect } = NatsConnectionImpl;
  NatsConnectionImpl.connect = async options => {
    const nc = await connect(options);
    connections.push(nc);
    return nc;
  };
}

function isWaiting({ protocol: { subscriptions, pongs } }) {
  return !hasFinished || pongs.length > 0 || subscriptions.size() > (subscriptions.getMux() ? 1 : 0);
}

// An idle connection no longer keeps Node.js running, but the fragment's own timers and sockets still do.
function endWhenIdle() {
  setInterval(() => {
    for (const { protocol } of connections) {
      protocol.transport.socket?.unref();
      protocol.heartbeats.timer?.unref();
    }
  }, POLL_INTERVAL).unref();
  process.on('beforeExit', () => {
    const open = connections.filter(nc => !nc.isClosed());
    if (open.length) setTimeout(() => {}, POLL_INTERVAL);
    if (!open.some(isWaiting)) open.forEach(nc => nc.drain().catch(() => nc.close()));
  });
}

if (supply.is_fragment) {
  trackConnections();
  endWhenIdle();
}
for (const name of supply.variables) globalThis[name] = undefined;
for (const [library, names] of Object.entries(supply.imports)) {
  for (const name of names) globalThis[name] = require(library)[name];
}
for (const name of supply.values) globalThis[name] = await VALUES[name](globalThis);
// With `await`, this file would appear in the stack traces of the snippet.
import(pathToFileURL(file)).then(() => (hasFinished = true));
