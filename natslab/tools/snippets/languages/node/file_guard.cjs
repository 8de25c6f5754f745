// Keeps a page's code, and every package that it uses, from changing files that it did not create.
'use strict';

const { ChildProcess, execFileSync } = require('node:child_process');
const fs = require('node:fs');
const Module = require('node:module');
const path = require('node:path');
const { fileURLToPath } = require('node:url');

const env = { ...process.env };
const settings = JSON.parse(env.NATSLAB_SNIPPET);
const [python, ...launcher] = settings.launcher;
const created = new Set([path.resolve(settings.folder)]);
const WRITING = fs.constants.O_WRONLY | fs.constants.O_RDWR | fs.constants.O_TRUNC;
// The index of each argument that a function changes.
const CHANGES = {
  rm: [0], rmdir: [0], unlink: [0], truncate: [0], writeFile: [0], appendFile: [0], createWriteStream: [0],
  rename: [0, 1], copyFile: [1], cp: [1], open: [0], mkdir: [0], mkdtemp: [],
};

function refuse(action) {
  const text = `a page's code may not ${action}.`;
  execFileSync(python, [...launcher, '--announce', 'refused', `${text}\n${env.NATSLAB_PAGE_REMEDY}`], { env });
  throw new Error(`natslab: ${text}`);
}

const isOwn = file => created.has(file) || (file !== path.dirname(file) && isOwn(path.dirname(file)));

function check(name, target) {
  if (!(typeof target === 'string' || target instanceof URL || Buffer.isBuffer(target))) return; // it is open
  const file = path.resolve(target instanceof URL ? fileURLToPath(target) : String(target));
  if (!fs.existsSync(file)) created.add(file);
  else if (name !== 'mkdir' && !isOwn(file) && !file.startsWith('/dev/')) refuse(`change or delete ${file}`);
}

for (const [name, indexes] of Object.entries(CHANGES)) {
  for (const [owner, key] of [[fs, name], [fs, `${name}Sync`], [fs.promises, name]]) {
    const original = owner[key];
    if (!original) continue;
    owner[key] = function (...args) {
      const flags = args[1];
      const isWriting = typeof flags === 'number' ? flags & WRITING : typeof flags === 'string' && /[wa+]/.test(flags);
      if (name !== 'open' || isWriting) indexes.forEach(index => check(name, args[index]));
      const result = original.apply(this, args);
      if (key === 'mkdtempSync') created.add(path.resolve(result));
      return result;
    };
  }
}

for (const owner of [ChildProcess.prototype, process.binding('spawn_sync')]) {
  const spawn = owner.spawn;
  owner.spawn = function (options) {
    if (!options.args.includes(launcher.at(-1))) refuse('start a program');
    return spawn.call(this, options);
  };
}
Module.syncBuiltinESMExports();
