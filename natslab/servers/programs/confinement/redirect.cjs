// Loaded into a confined Node.js process, to send its NATS connections to the lab.
'use strict';

const { ChildProcess, execFileSync } = require('node:child_process');
const channels = require('node:diagnostics_channel');
const dns = require('node:dns');
const http = require('node:http');
const https = require('node:https');
const Module = require('node:module');
const net = require('node:net');
const threads = require('node:worker_threads');
const zlib = require('node:zlib');

const ownEnv = { ...process.env };
const settings = JSON.parse(ownEnv.NATSLAB_SNIPPET);
const lab = new URL(settings.url);
const LOGIN_OPTIONS = ['user', 'pass', 'token', 'authenticator'];
const told = new Set();
const connect = net.Socket.prototype.connect;
const [python, ...launcher] = settings.launcher;
// A snippet is judged more strictly than a service, whose other connections must all keep working.
const isSnippet = settings.is_snippet;
const ownPorts = [lab.port, ...settings.ports, ...settings.proxy_ports, ...(isSnippet ? [] : settings.websocket_ports)];
const EXIT_REFUSED = 126;
const MAX_GREETING = 8192; // bytes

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
const isLabAddress = peer => ownPorts.some(port => spellAddress(peer) === `127.0.0.1:${port}`);

// Have natslab show a text once, as `announce` in children.py does.
function report(kind, text) {
  if (!told.has(text)) execFileSync(python, [...launcher, '--announce', kind, text], { env: ownEnv });
  told.add(text);
}

// Return the error for a connection that must not be made. It is announced too, because a client may hide it.
function refuse(what) {
  const text = `${what} was refused, because natslab cannot redirect it to the lab.`;
  const remedy = 'Use connect() from "@nats-io/transport-node", or the address in NATS_URL.';
  report('refused', `${text}\n${remedy}`);
  return new Error(`natslab: ${text} ${remedy}`);
}

function announce(addresses, dropped = []) {
  const note = `the connection to ${addresses} goes to the lab${dropped.length ? `, without ${dropped.join(' or ')}` : ''}`;
  if (!isSnippet) return report('note', `${note}.`);
  if (!told.has(note)) console.error(`natslab: ${note}.`);
  told.add(note);
}

// Return the options of nats.js for the lab, which has no TLS and knows only its own users.
function redirectOptions(original) {
  const { servers, port, tls, ...options } = original;
  const addresses = [servers ?? []].flat().map(String);
  if (!addresses.length) addresses.push(`127.0.0.1:${port ?? 4222}`);
  const hosts = addresses.map(each => each.replace(/^(\w+:\/\/)?(.*@)?/s, '').replace(/(?<!:\d*)$/, ':4222'));
  const isLab = hosts.every(isLabAddress);
  if (isLab && !isSnippet) return original;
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
    client.connect = options => {
      if (!/\bwsconnect\b|\/nats\.ws\//.test(readStack())) return open.call(client, redirectOptions(options ?? {}));
      if (isSnippet) return Promise.reject(refuse('the WebSocket connection of wsconnect()'));
      return open.call(client, options); // its server's greeting is checked
    };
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

// Return whether a server's first bytes are those of NATS, also inside a WebSocket; undefined if it takes more.
function isNatsServer(start) {
  const text = start.toString('latin1');
  const end = text.indexOf('\r\n\r\n');
  if (!text.startsWith('HTTP/1.1 101 ')) {
    return ['INFO ', 'HTTP/1.1 101 '].some(each => each.startsWith(text)) ? undefined : text.startsWith('INFO {');
  }
  const frame = start.subarray(end < 0 ? start.length : end + 4);
  if (frame.length < 10) return start.length < MAX_GREETING ? undefined : false;
  let payload = frame.subarray(frame[1] === 126 ? 4 : 2);
  try {
    if (frame[0] & 0x40) payload = zlib.inflateRawSync(payload, { finishFlush: zlib.constants.Z_SYNC_FLUSH });
  } catch {
    return false;
  }
  return payload.toString('latin1').startsWith('INFO {');
}

const isNatsClient = start => /^(CONNECT +\{|(H?PUB|SUB) \S+ .*\d\r\n)/.test(start.toString('latin1'));

// End a connection whose first bytes in either direction are NATS, or are a snippet's WebSocket.
function watchGreetings(socket, peer) {
  for (const [method, recognise] of Object.entries({ write: isNatsClient, push: isNatsServer })) {
    const original = socket[method];
    let start = Buffer.alloc(0);
    let isNats;
    socket[method] = function (data, ...args) {
      if (isNats !== undefined || !data) return original.call(this, data, ...args);
      start = Buffer.concat([start, Buffer.from(data.slice?.(0, MAX_GREETING) ?? '')]);
      isNats = recognise(start);
      const isWebSocket = isSnippet && /^(GET|HTTP\/1.1 101) .*\nupgrade: *websocket/is.test(start.toString('latin1'));
      if (!isWebSocket && !isNats) return original.call(this, data, ...args);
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
  const isLab = isLabAddress(peer);
  if (isLab && !isSnippet) {
    return connect.apply(this, args);
  }
  if (isOfficial(opener) || port === 4222 || (scheme === 'nats' && !isLab)) {
    if (port !== Number(lab.port)) announce(lookedUp && isOfficial(opener) ? `${lookedUp}:${port}` : peer);
    const callback = rest.find(each => typeof each === 'function');
    return connect.call(this, { ...options, host: lab.hostname, port: Number(lab.port) }, callback);
  }
  if (isSnippet && !isLab && (scheme || opener.includes('nats'))) {
    throw refuse(scheme?.startsWith('ws') ? `the WebSocket connection to ${peer}` : `the connection of ${opener || 'the code'} to ${peer}`);
  }
  if (!isLab) watchGreetings(this, peer);
  return connect.apply(this, args);
};

// Nothing tells a WebSocket to NATS from any other before it is open, so all of a snippet's are refused.
for (const library of isSnippet ? [http, https] : []) {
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
  if (!isSnippet || upgrade !== 'websocket') return;
  const { hostname, port, protocol } = new URL(origin);
  settings.addresses[spellAddress(`${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`)] = 'ws';
});

// Also where Node.js has none, so that a client which relies on it fails with the reason.
if (isSnippet) {
  globalThis.WebSocket = new Proxy(globalThis.WebSocket ?? class WebSocket {}, {
    construct() {
      throw refuse('a WebSocket connection');
    },
  });
}

// Return the file, arguments and environment to start a child with, as children.py decides.
function prepareChild(file, args, env, cwd) {
  const input = JSON.stringify([file, args.map(String), env, String(cwd ?? '')]);
  try {
    return JSON.parse(execFileSync(python, [...launcher, '--prepare'], { input, env: ownEnv, maxBuffer: Infinity }));
  } catch (error) {
    throw error.status === EXIT_REFUSED ? new Error(`natslab: ${file} was not started.`) : error;
  }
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
