// Downloads the playground's files, which are compressed because a host may compress nothing.
// Browsers decompress only gzip themselves, which would be a third larger than Zstandard.
// The browser's cache storage keeps them under their hashes, so that a second visit transfers none.

import { decompress } from 'fzstd';
import { FILES, type Files } from './messages';

export interface Manifest {
  serverVersion: string;
  files: Record<keyof Files, { url: string; size: number; fullSize: number }>;
}

const TYPES: Record<string, string> = { wasm: 'application/wasm', js: 'text/javascript', mjs: 'text/javascript' };
const ZSTD_MAGIC = [0x28, 0xb5, 0x2f, 0xfd];

/** Return the cache of this copy of the site; none in a private window, or without HTTPS. */
async function openCache(): Promise<Cache | undefined> {
  try {
    return await caches.open(`natslab ${new URL('.', location.href).pathname}`);
  } catch {
    return undefined;
  }
}

async function fetchFile(url: string, onData: (size: number) => void): Promise<Blob> {
  const response = await fetch(url);
  if (!response.ok || !response.body) {
    throw new Error(`The server answered ${response.status} for ${url}`);
  }
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      onData(chunk.length);
      controller.enqueue(chunk);
    }
  });
  const data = new Uint8Array(await new Response(response.body.pipeThrough(counter)).arrayBuffer());
  // A host may declare the compression, and then the browser has undone it.
  return new Blob([ZSTD_MAGIC.every((byte, i) => data[i] === byte) ? decompress(data) : data]);
}

/** Return all files. `onProgress` gets the bytes so far and in all, if anything has to be transferred. */
export async function download(manifest: Manifest, onProgress: (done: number, total: number) => void): Promise<Files> {
  const cache = await openCache();
  const urls = FILES.map(name => new URL(manifest.files[name].url, location.href).href);
  const cached = await Promise.all(urls.map(async url => (await cache?.match(url))?.blob().catch(() => undefined)));
  const total = FILES.reduce((sum, name, i) => sum + (cached[i] ? 0 : manifest.files[name].size), 0);
  let done = 0;
  const load = async (name: keyof Files, i: number): Promise<[string, Blob]> => {
    const blob = cached[i] ?? (await fetchFile(urls[i], size => onProgress(Math.min((done += size), total), total)));
    if (blob.size !== manifest.files[name].fullSize) {
      throw new Error(`${name} has the wrong size`); // such as a proxy's login page, which must not be cached
    }
    if (!cached[i]) {
      void cache?.put(urls[i], new Response(blob)).catch(() => undefined); // without room, the next visit downloads it
    }
    return [name, blob.slice(0, blob.size, TYPES[name.replace(/.*\./, '')])];
  };
  const files = Object.fromEntries(await Promise.all(FILES.map(load))) as Files;
  void cache?.keys().then(keys => keys.filter(({ url }) => !urls.includes(url)).forEach(key => void cache.delete(key)));
  return files;
}
