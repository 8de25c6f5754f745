// In the Python worker: starts the servers' workers, and passes on their messages.

import { type Clock, type Grant, realNow } from './clock';
import type { Disk } from './disk';
import { createOutbox, type Message } from './messages';

/** A function of Python's, which must be released. */
export interface Listener {
  (...message: Message): void;
  destroy(): void;
}

const CRASHED = 2; // the exit code of a Go program after a panic

/** A worker that loads nats-server, and then waits for its arguments. */
class ServerWorker {
  readonly worker: Worker;
  readonly send: (...message: Message) => void;
  isReady = false;
  hasCrashed = false;
  onMessage: ((message: Message) => void) | null = null;

  constructor(script: string, module: Promise<WebAssembly.Module>) {
    this.worker = new Worker(script, { name: 'nats-server' });
    this.send = createOutbox(batch => this.worker.postMessage(batch));
    this.worker.onmessage = ({ data }) => {
      for (const message of data as Message[]) {
        this.isReady ||= message[0] === 'ready';
        this.onMessage?.(message);
      }
    };
    this.worker.onerror = event => {
      event.preventDefault(); // it has crashed, but Python has not
      console.error(`nats-server: ${event.message}`);
      this.hasCrashed = true;
      this.onMessage?.(['exit', CRASHED, 0]);
    };
    void module.then(compiled => this.send('boot', 0, compiled));
  }
}

export class Servers {
  /** Called when a server has confirmed the latest grant, or never will. */
  onConfirm: (pid: number) => void = () => undefined;

  private script: string;
  private spares: ServerWorker[] = [];
  private running = new Map<number, [ServerWorker, release: () => void]>();

  constructor(
    script: Blob,
    private module: Promise<WebAssembly.Module>,
    private clock: Clock
  ) {
    this.script = URL.createObjectURL(script);
  }

  /** Load this many servers while Python is still starting. */
  prepare(count: number): void {
    this.spares = Array.from({ length: count }, () => this.createWorker());
  }

  start(pid: number, argv: string[], disk: ReturnType<Disk['connect']>, listener: Listener): void {
    const [handleFile, closeFiles] = disk;
    const spare = this.spares.shift();
    const server = spare && !spare.hasCrashed ? spare : this.createWorker();
    server.onMessage = ([op, number, value]) => {
      if (op === 'file') {
        const reply = handleFile(value as unknown[]);
        if (number) {
          server.send(op, number, reply);
        }
      } else if (op === 'clock') {
        this.onConfirm(pid);
      } else if (op !== 'ready') {
        listener(op, number, value);
      }
    };
    server.send('clock', 0, { ...this.clock.grant, sent: realNow() });
    server.send('start', pid, argv);
    this.running.set(pid, [
      server,
      () => {
        closeFiles();
        queueMicrotask(() => listener.destroy()); // it may be the caller
      }
    ]);
  }

  send = (pid: number, ...message: Message): void => {
    this.running.get(pid)?.[0].send(...message);
  };

  kill = (pid: number): void => {
    const entry = this.running.get(pid);
    if (!entry) {
      return;
    }
    const [server, release] = entry;
    this.running.delete(pid);
    server.onMessage = null;
    server.worker.terminate();
    release();
    this.onConfirm(pid);
  };

  /** Send the servers a grant, and return the IDs of those that are far enough to confirm it. */
  broadcast(grant: Grant, isDiskFull: boolean): number[] {
    this.running.forEach(([server]) => server.send('clock', Number(isDiskFull), grant));
    return [...this.running].filter(([, [server]]) => server.isReady).map(([pid]) => pid);
  }

  private createWorker(): ServerWorker {
    const server = new ServerWorker(this.script, this.module);
    server.send('clock', 0, { ...this.clock.grant, sent: realNow(), horizon: 0 });
    return server;
  }
}
