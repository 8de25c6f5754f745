// Loaded into a snippet's Node.js processes, to send their NATS connections to the lab.
'use strict';

const { ChildProcess, execFileSync } = require('node:child_process');
const channels = require('node:diagnostics_channel');
const dns = require('node:dns');
const http = require('node:http');
const https = require('node:https');
const Module = require('node:module');
const net = require('node:net');
const threads = require('node:worker_threads');

const ownEnv = { ...process.env };
const settings = JSON.parse(ownEnv.NATSLAB_SNIPPET);
const lab = new URL(settings.url);
const LOGIN_OPTIONS = ['user', 'pass', 'token', 'authenticator'];
const told = new Set();
const connect = net.Socket.prototype.connect;
const [python, ...launcher] = settings.launcher;
const refused = new Set();

// A snippet may have changed how errors record their stack.
function readStack() {
  const { stackTraceLimit, prepareStackTrace } = Error;
  Object.assign(Error, { stackTraceLimit: 30, prepareStackTrace: undefined });
  const { stack } = new Error();
  Object.assign(Error, { stackTraceLimit, prepareStackTrace });
  return stack.replaceAll('\\', '/');
}

// Return the name of the package that is opening a socket; '' for an HTTP request or the snippet's own code.
function findOpener() {
  const frames = readStack().split('\n').slice(1);
  const frame = frames.find(each => !/redirect\.cjs|[( ]node:(net|_tls_wrap|internal\/tls)|<anonymous>\)/.test(each));
  return frame?.match(/.*\/node_modules\/((@[^/]+\/)?[^/]+)\//)?.[1] ?? '';
}

const isOfficial = name => /^(@nats-io\/|nats$)/.test(name);
const spellAddress = peer => peer.toLowerCase().replace(/^(localhost|::1):/, '127.0.0.1:');

// Return the error for a connection that must not be made. It is announced too, because a client may hide it.
function refuse(what) {
  const text = `${what} was refused, because natslab cannot redirect it to the lab. Use connect() from "@nats-io/transport-node".`;
  if (!refused.has(text)) execFileSync(python, [...launcher, '--restore', text], { env: ownEnv });
  refused.add(text);
  return new Error(`natslab: ${text}`);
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
    client.connect = options =>
      /\bwsconnect\b|\/nats\.ws\//.test(readStack())
        ? Promise.reject(refuse('the WebSocket connection of wsconnect()'))
        : open.call(client, redirectOptions(options ?? {}));
  }
  return exports;
};

// The rest catches other clients, and the servers that nats.js is given after it has connected.
// A client looks its server up first, which would fail offline.
const lookup = dns.lookup;
let lookedUp;
dns.lookup = function (host, ...args) {
  if (!isOfficial(findOpener()) || net.isIP(host)) {
    return lookup.call(this, host, ...args);
  }
  lookedUp = host;
  return lookup.call(this, lab.hostname, ...args);
};

// End a connection whose first bytes in either direction turn out to be NATS or WebSocket.
function watchGreetings(socket, peer) {
  const greetings = { write: /^(CONNECT +\{|(H?PUB|SUB) \S+ .*\d\r\n)/, push: /^INFO +\{/ };
  for (const [method, greeting] of Object.entries(greetings)) {
    const original = socket[method];
    let isChecked = false;
    socket[method] = function (data, ...args) {
      const start = isChecked || !data ? '' : Buffer.from(data.slice?.(0, 2048) ?? '').toString('latin1');
      isChecked = true;
      const isWebSocket = /^(GET|HTTP\/1.1 101) .*\nupgrade: *websocket/is.test(start);
      if (!isWebSocket && !greeting.test(start)) return original.call(this, data, ...args);
      this.destroy(refuse(`the ${isWebSocket ? 'WebSocket' : 'NATS'} connection to ${peer}`));
      return false;
    };
  }
}

net.Socket.prototype.connect = function (...args) {
  const [first, ...rest] = Array.isArray(args[0]) ? args[0] : args; // net.connect passes an array
  const options = typeof first === 'object' ? first : { port: first, host: rest.find(each => typeof each === 'string') };
  const port = Number(options.port);
  if (!port) {
    return connect.apply(this, args);
  }
  const peer = `${options.host ?? 'localhost'}:${port}`;
  const address = spellAddress(peer);
  const opener = findOpener();
  const scheme = settings.addresses[address];
  const isLab = [lab.port, ...settings.ports].some(each => address === `127.0.0.1:${each}`);
  if (isOfficial(opener) || port === 4222 || (scheme === 'nats' && !isLab)) {
    if (port !== Number(lab.port)) announce(lookedUp && isOfficial(opener) ? `${lookedUp}:${port}` : peer);
    const callback = rest.find(each => typeof each === 'function');
    return connect.call(this, { ...options, host: lab.hostname, port: Number(lab.port) }, callback);
  }
  if (!isLab && (scheme || opener.includes('nats'))) {
    throw refuse(scheme?.startsWith('ws') ? `the WebSocket connection to ${peer}` : `the connection of ${opener || 'the code'} to ${peer}`);
  }
  if (!isLab) watchGreetings(this, peer);
  return connect.apply(this, args);
};

// Nothing tells a WebSocket to NATS from any other before it is open, so all are refused.
for (const library of [http, https]) {
  for (const name of ['request', 'get']) {
    const send = library[name];
    library[name] = function (...args) {
      const headers = args.flatMap(each => Object.entries(each?.headers ?? {}));
      if (headers.some(header => /^upgrade,websocket$/i.test(header))) throw refuse('a WebSocket connection');
      return send.apply(this, args);
    };
  }
}

// undici has its own HTTP client, which reports a request before it connects.
channels.subscribe('undici:request:create', ({ request: { upgrade, origin } }) => {
  if (upgrade !== 'websocket') return;
  const { hostname, port, protocol } = new URL(origin);
  settings.addresses[spellAddress(`${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`)] = 'ws';
});

// Also where Node.js has none, so that a client which relies on it fails with the reason.
globalThis.WebSocket = new Proxy(globalThis.WebSocket ?? class WebSocket {}, {
  construct() {
    throw refuse('a WebSocket connection');
  },
});

// Return the file, arguments and environment to start a child with, as children.py decides.
function prepareChild(file, args, env, cwd) {
  const input = JSON.stringify([file, args.map(String), env, String(cwd ?? '')]);
  return JSON.parse(execFileSync(python, [...launcher, '--prepare'], { input, env: ownEnv, maxBuffer: Infinity }));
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
