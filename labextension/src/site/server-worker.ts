// Runs one nats-server. Its files and connections are messages to the Python worker.
// The build puts Go's wasm_exec.js before this script.

import { Clock, type Grant } from './clock';
import { createOutbox, type Message, removeNetwork, scope } from './messages';
import { ServerFiles } from './server-files';

declare class Go {
  env: Record<string, string>;
  mem: DataView;
  importObject: { gojs: Record<string, (stackPointer: number) => void> };
  exit: (code: number) => void;
  run(instance: WebAssembly.Instance): Promise<void>;
}

const clock = new Clock();
const post = createOutbox(batch => scope.postMessage(batch));
const files = new ServerFiles(post);
const goProcess = (globalThis as unknown as { process: object }).process;
let deliver: ((...message: Message) => void) | null = null; // null until Go's main runs
let isFrozen = false;
let hasExited = false;
let backlog: Message[] = [];

async function boot(module: WebAssembly.Module): Promise<void> {
  const go = new Go();
  go.exit = code => {
    hasExited = true;
    clock.hold(true);
    post('exit', code, 0);
  };
  // Go's own clocks have steps of a millisecond, and would not follow the shared time.
  const { gojs } = go.importObject;
  gojs['runtime.nanotime1'] = pointer => {
    go.mem.setBigInt64((pointer >>> 0) + 8, BigInt(Math.floor(1e6 * clock.now()) + 1e9), true);
  };
  gojs['runtime.walltime'] = pointer => {
    const now = Date.now();
    go.mem.setBigInt64((pointer >>> 0) + 8, BigInt(Math.floor(now / 1000)), true);
    go.mem.setInt32((pointer >>> 0) + 16, (now % 1000) * 1e6, true);
  };
  void go.run(await WebAssembly.instantiate(module, go.importObject));
  post('ready', 0, 0);
  catchUp();
}

function catchUp(): void {
  const waiting = backlog;
  backlog = [];
  waiting.forEach(handle);
}

function handle(message: Message): void {
  const [op, number, value] = message;
  if (op === 'clock') {
    clock.followRemote(value as Grant);
    files.isFull = number > 0;
    post('clock', 0, 0);
  } else if (hasExited) {
    return; // Go would throw, even for the reply to one of its last requests
  } else if (op === 'boot') {
    boot(value as WebAssembly.Module).catch((error: unknown) => reportError(error));
  } else if (op === 'freeze' || op === 'thaw') {
    isFrozen = op === 'freeze';
    clock.hold(isFrozen);
    catchUp();
  } else if (op === 'file' && !isFrozen) {
    files.resolve(number, value);
  } else if (isFrozen || !deliver) {
    backlog.push(message);
  } else {
    if (op === 'start') {
      Object.assign(goProcess, { pid: number });
    }
    deliver(...message);
  }
}

removeNetwork(); // Go's HTTP client would use fetch
clock.install();
Object.assign(goProcess, { cwd: () => '/' });
Object.assign(globalThis, {
  fs: files.api,
  setTimeout: clock.setTimeout,
  clearTimeout: clock.clearTimeout,
  natslab: { post, attach: (receive: typeof deliver) => (deliver = receive) }
});
scope.onmessage = ({ data }) => (data as Message[]).forEach(handle);
