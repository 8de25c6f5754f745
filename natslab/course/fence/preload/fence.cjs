// Loaded into the Node.js processes of a confined cell; see sitecustomize.py.
'use strict';

const fs = require('node:fs');
const net = require('node:net');

const { hosts, ports, log } = JSON.parse(process.env.NATSLAB_FENCE);
const connect = net.Socket.prototype.connect;

net.Socket.prototype.connect = function (...args) {
  const [first, second] = Array.isArray(args[0]) ? args[0] : args; // net.connect passes an array
  const options = typeof first === 'object' ? first : { port: first, host: typeof second === 'string' ? second : '' };
  const [host, port] = [options.host || 'localhost', Number(options.port)];
  if (port && (!hosts.includes(host) || ports.includes(port))) {
    fs.appendFileSync(log, `${host}:${port}\n`);
    throw new Error(`natslab refused to connect to ${host}:${port}, which this lesson did not start.`);
  }
  return connect.apply(this, args);
};
