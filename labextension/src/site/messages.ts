// The messages between the page, the Python worker and the servers' workers.

/** An operation, a number such as a connection's, and a value; see website/live/server/main.go. */
export type Message = [op: string, number: number, value: unknown];

/** The files that the page downloads; see website/live/build.py. */
export const FILES = [
  'server.wasm',
  'server-worker.js',
  'python.wasm',
  'python-worker.js',
  'pyodide.mjs',
  'pyodide.asm.mjs',
  'pyodide-lock.json',
  'stdlib.zip',
  'packages.bin'
] as const;

export type Files = Record<(typeof FILES)[number], Blob>;

export type ToPython =
  | { op: 'boot'; files: Files; serverVersion: string; servers: number }
  | { op: 'pause'; isPaused: boolean }
  | { op: 'page'; json: string };

export type FromPython =
  | { op: 'page'; json: string; lost: number }
  | { op: 'clock'; real: number; lost: number; isDiskFull: boolean }
  | { op: 'failed'; reason: string };

/** A worker's global scope, which the types of a page lack. */
export const scope = globalThis as unknown as {
  postMessage(message: unknown): void;
  onmessage: ((event: MessageEvent) => void) | null;
};

/** Return a function that collects messages, and passes those of one task to `post` together. */
export function createOutbox(post: (batch: Message[]) => void): (...message: Message) => void {
  let batch: Message[] = [];
  const flush = (): void => {
    const sent = batch;
    batch = [];
    post(sent);
  };
  return (...message) => {
    if (batch.push(message) === 1) {
      queueMicrotask(flush);
    }
  };
}

/** Take away a worker's ways to the network. The page's Content-Security-Policy forbids them too. */
export function removeNetwork(): void {
  for (const name of ['fetch', 'WebSocket', 'WebSocketStream', 'WebTransport', 'XMLHttpRequest', 'EventSource']) {
    Object.defineProperty(globalThis, name, { value: undefined, configurable: true, writable: true });
  }
}
