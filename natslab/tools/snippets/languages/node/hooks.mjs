// Lets Node.js import TypeScript, Deno's names for nats.js, and the NATS packages that a project lacks.
// The settings are in this module's URL, so that they also reach workers and forked processes.
import fs from 'node:fs';
import Module from 'node:module';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import loadTools from './types.cjs';

const query = new URL(import.meta.url).searchParams;
const { download, aliases, file, home } = JSON.parse(query.get('settings'));
const { removeTypes, parse } = loadTools(download);
const main = pathToFileURL(fs.realpathSync(file)).href;
const isFile = url => fs.statSync(url, { throwIfNoEntry: false })?.isFile();

function isInstalled(name, parentURL) {
  for (let folder = new URL('.', parentURL), last; folder.href !== last; folder = new URL('..', folder)) {
    if (isFile(new URL(`node_modules/${name}/package.json`, folder))) return true;
    last = folder.href;
  }
  return false;
}

export function resolve(specifier, context, next) {
  let { parentURL } = context;
  if (!parentURL?.startsWith('file:') || parentURL.includes('/node_modules/') || ![...context.conditions].includes('import')) {
    return next(specifier, context);
  }
  if (/^\.\.?\//.test(specifier)) {
    const { href } = new URL(specifier, parentURL === main ? `${home}/` : parentURL);
    // TypeScript's compiler allows these other spellings.
    const candidates = [href, href.replace(/js$/, 'ts'), `${href}.ts`, `${href}.js`, `${href}/index.ts`];
    return next(candidates.find(each => isFile(new URL(each))) ?? href, context);
  }
  for (const [pattern, replacement] of Object.entries(aliases)) {
    specifier = specifier.replace(new RegExp(pattern), replacement);
  }
  const [client] = specifier.match(/^(@nats-io\/[^/]+|nats)(?=\/|$)/) ?? [];
  if (client && !isInstalled(client, parentURL)) {
    parentURL = pathToFileURL(path.join(download, 'package.json')).href;
  }
  return next(specifier, { ...context, parentURL });
}

export function load(url, context, next) {
  if (!/^file:.*\.[cm]?ts$/.test(url)) {
    return next(url, context);
  }
  const name = fileURLToPath(url);
  const source = removeTypes(fs.readFileSync(name, 'utf8'), name, ...(url.endsWith('.cts') ? ['imports'] : []));
  const isScript = !url.endsWith('.mts') && parse(source)?.sourceType === 'script';
  // Without a source, an older Node.js passes a script on to `require`.
  return { format: isScript ? 'commonjs' : 'module', source: isScript && !Module.registerHooks ? null : source, shortCircuit: true };
}

if (Module.registerHooks) {
  Module.registerHooks({ resolve, load });
} else if (!query.has('registered')) {
  if (!Module.register) {
    console.error('natslab: this code needs Node.js 20.6 or newer. Upgrade Node.js.');
    process.exit(1);
  }
  Module.register(`${import.meta.url}&registered`);
  const { extensions } = Module.createRequire(main);
  extensions['.ts'] = extensions['.cts'] = (module, name) =>
    module._compile(removeTypes(fs.readFileSync(name, 'utf8'), name, 'imports'), name);
}
