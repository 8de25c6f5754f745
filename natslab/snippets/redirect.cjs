// Loaded into a snippet's Node.js processes, to send their NATS connections to the lab.
'use strict';

const { ChildProcess, execFileSync } = require('node:child_process');
const dns = require('node:dns');
const Module = require('node:module');
const net = require('node:net');
const threads = require('node:worker_threads');

const ownEnv = { ...process.env };
const settings = JSON.parse(ownEnv.NATSLAB_SNIPPET);
const lab = new URL(settings.url);
const LOGIN_OPTIONS = ['user', 'pass', 'token', 'authenticator'];
const told = new Set();
const connect = net.Socket.prototype.connect;

function isCalledByClient() {
  return /[\\/]node_modules[\\/](@nats-io|nats)[\\/]/.test(new Error().stack);
}

function announce(addresses, dropped = []) {
  const note = `the connection to ${addresses} goes to the lab${dropped.length ? `, without ${dropped.join(' or ')}` : ''}`;
  if (!told.has(note)) console.error(`natslab: ${note}.`);
  told.add(note);
}

// Return the options of nats.js for the lab, which has no TLS and knows only its own users.
function redirectOptions({ servers, port, tls, ...options }) {
  const addresses = [servers ?? []].flat().map(String);
  if (!addresses.length) addresses.push(`127.0.0.1:${port ?? 4222}`);
  const hosts = addresses.map(each => each.replace(/^(\w+:\/\/)?(.*@)?/s, '').replace(/(?<!:\d*)$/, ':4222'));
  const own = [lab.port, ...settings.ports].map(each => `127.0.0.1:${each}`);
  const isLab = hosts.every(host => own.includes(host.replace('localhost', '127.0.0.1')));
  const dropped = tls || addresses.some(each => each.startsWith('tls:')) ? ['TLS'] : [];
  if (!isLab && !settings.users.includes(options.user) && LOGIN_OPTIONS.some(name => options[name])) {
    LOGIN_OPTIONS.forEach(name => delete options[name]);
    dropped.push('its credentials');
  }
  if (!isLab || dropped.length) announce(hosts.join(', '), dropped);
  return { ...options, servers: lab.host };
}

const load = Module._load;
const patched = new WeakSet();
Module._load = function (request, ...args) {
  const exports = load.call(this, request, ...args);
  const client = request === './nats' && Object.hasOwn(Object(exports), 'NatsConnectionImpl') && exports.NatsConnectionImpl;
  if (client && !patched.has(client)) {
    patched.add(client);
    const open = client.connect;
    client.connect = options => open.call(client, redirectOptions(options ?? {}));
  }
  return exports;
};

// The rest catches other clients, and the servers that nats.js is given after it has connected.
// A client looks its server up first, which would fail offline.
const lookup = dns.lookup;
let lookedUp;
dns.lookup = function (host, ...args) {
  if (!isCalledByClient() || net.isIP(host)) {
    return lookup.call(this, host, ...args);
  }
  lookedUp = host;
  return lookup.call(this, lab.hostname, ...args);
};

net.Socket.prototype.connect = function (...args) {
  const [first, ...rest] = Array.isArray(args[0]) ? args[0] : args; // net.connect passes an array
  const options = typeof first === 'object' ? first : { port: first, host: rest.find(each => typeof each === 'string') };
  const port = Number(options.port);
  if (port !== 4222 && !(port && isCalledByClient())) {
    return connect.apply(this, args);
  }
  if (port !== Number(lab.port)) announce(`${lookedUp ?? options.host ?? 'localhost'}:${port}`);
  const callback = rest.find(each => typeof each === 'function');
  return connect.call(this, { ...options, host: lab.hostname, port: Number(lab.port) }, callback);
};

if ('WebSocket' in globalThis) {
  globalThis.WebSocket = new Proxy(globalThis.WebSocket, {
    construct(...args) {
      if (isCalledByClient()) {
        throw new Error('natslab cannot redirect a WebSocket. Use connect() from "@nats-io/transport-node".');
      }
      return Reflect.construct(...args);
    },
  });
}

// Return the file, arguments and environment to start a child with, as children.py decides.
const [python, ...request] = [...settings.launcher, '--prepare'];
function prepareChild(file, args, env, cwd) {
  const input = JSON.stringify([file, args.map(String), env, String(cwd ?? '')]);
  return JSON.parse(execFileSync(python, request, { input, env: ownEnv, maxBuffer: Infinity }));
}

// Every function of child_process ends in one of these two, with its shell and environment resolved.
for (const owner of [ChildProcess.prototype, process.binding('spawn_sync')]) {
  const spawn = owner.spawn;
  owner.spawn = function (options) {
    if (options.env === ownEnv) {
      return spawn.call(this, options);
    }
    const given = Object.fromEntries(options.envPairs.map(pair => pair.split(/(?<!^)=(.*)/s, 2)));
    const [file, args, env] = prepareChild(options.file, options.args, given, options.cwd);
    return spawn.call(this, { ...options, file, args, envPairs: Object.entries(env).map(pair => pair.join('=')) });
  };
}

// A worker has its own modules, and loads this file only if its environment says so.
threads.Worker = class Worker extends threads.Worker {
  constructor(file, options = {}) {
    const env = options.env === threads.SHARE_ENV ? process.env : { ...(options.env ?? process.env) };
    env.NATSLAB_SNIPPET = ownEnv.NATSLAB_SNIPPET;
    if (!env.NODE_OPTIONS?.includes('redirect.cjs')) {
      env.NODE_OPTIONS = `--require ${JSON.stringify(__filename)} ${env.NODE_OPTIONS ?? ''}`;
    }
    super(file, env === process.env ? options : { ...options, env });
  }
};
Module.syncBuiltinESMExports();
