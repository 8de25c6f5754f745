// The `fs` object that Go expects of Node.js. The files themselves are in the Python worker; see disk.ts.

import type { Message } from './messages';

type Callback = (error: { code: string } | null, result?: unknown) => void;

export interface Status {
  mode: number;
  isDirectory?: () => boolean;
}

// Those of Linux, which Emscripten uses.
const FLAGS = { O_WRONLY: 1, O_RDWR: 2, O_CREAT: 64, O_EXCL: 128, O_TRUNC: 512, O_APPEND: 1024, O_DIRECTORY: 65536 };
const PLAIN_CALLS = ['mkdir', 'unlink', 'rmdir', 'rename', 'readdir', 'readlink', 'chmod', 'truncate', 'ftruncate'];

const withKind = (status: Status): Status => ({ ...status, isDirectory: () => (status.mode & 0o170000) === 0o40000 });

export class ServerFiles {
  readonly api: Record<string, unknown>;
  /** Whether the disk takes no more data. */
  isFull = false;

  private pending = new Map<number, (error: string, result: unknown) => void>();
  private lastId = 0;
  private opened = new Map<number, Status>(); // Go asks for the status of each file that it has just opened

  constructor(private post: (...message: Message) => void) {
    this.api = {
      constants: FLAGS,
      // A write does not wait for its reply. It still arrives before whatever the server sends next.
      writeSync: (descriptor: number, data: Uint8Array) => this.write(descriptor, data.slice(), null),
      write: (descriptor: number, data: Uint8Array, _: number, __: number, at: number | null, done: Callback) =>
        this.isFull ? done({ code: 'ENOSPC' }) : done(null, this.write(descriptor, data, at)),
      close: (descriptor: number, done: Callback) => {
        post('file', 0, ['close', descriptor]);
        done(null);
      },
      fsync: (_: number, done: Callback) => done(null),
      open: (path: string, flags: number, mode: number, done: Callback) =>
        this.call(['open', path, flags, mode], done, ([descriptor, status]: [number, Status]) => {
          this.opened.set(descriptor, status);
          return descriptor;
        }),
      fstat: (descriptor: number, done: Callback) => {
        const status = this.opened.get(descriptor);
        this.opened.delete(descriptor);
        return status ? done(null, withKind(status)) : this.call(['fstat', descriptor], done, withKind);
      },
      stat: (path: string, done: Callback) => this.call(['stat', path], done, withKind),
      lstat: (path: string, done: Callback) => this.call(['lstat', path], done, withKind),
      read: (descriptor: number, target: Uint8Array, _: number, size: number, at: number | null, done: Callback) =>
        this.call(['read', descriptor, size, at], done, (data: Uint8Array) => {
          target.set(data);
          return data.length;
        })
    };
    for (const name of PLAIN_CALLS) {
      this.api[name] = (...values: unknown[]) =>
        this.call([name, ...values.slice(0, -1)], values.at(-1) as Callback, result => result);
    }
  }

  /** Finish the call with this ID. */
  resolve(id: number, reply: unknown): void {
    const finish = this.pending.get(id);
    this.pending.delete(id);
    finish?.(...(reply as [string, unknown]));
  }

  private write(descriptor: number, data: Uint8Array, at: number | null): number {
    this.post('file', 0, ['write', descriptor, data, at]);
    return data.length;
  }

  private call(request: unknown[], done: Callback, convert: (result: never) => unknown): void {
    this.pending.set(++this.lastId, (code, result) => (code ? done({ code }) : done(null, convert(result as never))));
    this.post('file', this.lastId, request);
  }
}
