// Runs natslab's Python under Pyodide, as the host that natslab/_system/browser/host.py describes.

import { Clock, realNow } from './clock';
import { Disk, type FileSystem } from './disk';
import { type Files, type FromPython, removeNetwork, scope, type ToPython } from './messages';
import { Scheduler } from './scheduler';
import { type Listener, Servers } from './servers';
import { Timekeeper } from './timekeeper';

interface Pyodide {
  FS: FileSystem;
  ERRNO_CODES: Record<string, number>;
  pyimport(name: string): { boot(worker: object, module: string): (json: string) => void };
}

interface Callable {
  callPromising(): Promise<unknown>;
  destroy(): void;
}

const PACKAGES = '/app';
const REPORT_PERIOD = 1000; // ms

const clock = new Clock();
const post = (message: FromPython): void => scope.postMessage(message);
const fail = (reason: unknown): void => post({ op: 'failed', reason: String((reason as Error).message || reason) });
const importBlob = (blob: Blob): Promise<Record<string, unknown>> => import(URL.createObjectURL(blob));

/** Start Python from files that the page has downloaded. */
async function loadPython(files: Files): Promise<Pyodide> {
  const [loader, runtime] = await Promise.all([importBlob(files['pyodide.mjs']), importBlob(files['pyodide.asm.mjs'])]);
  // Pyodide takes these two files only from fetch.
  globalThis.fetch = url =>
    Promise.resolve(new Response(files[String(url as URL).endsWith('.wasm') ? 'python.wasm' : 'stdlib.zip']));
  const loading = (loader.loadPyodide as (options: object) => Promise<Pyodide>)({
    indexURL: 'file:///',
    packageBaseUrl: 'file:///',
    lockFileContents: files['pyodide-lock.json'].text().then(JSON.parse),
    createPyodideModule: runtime.default,
    env: { PYTHONPATH: PACKAGES },
    fsInit: async (fs: FileSystem) => unpack(fs, await files['packages.bin'].arrayBuffer())
  });
  return loading.finally(removeNetwork);
}

/** Write the files of packages.bin: the size of a JSON list of names and sizes, that list, and the contents. */
function unpack(fs: FileSystem, archive: ArrayBuffer): void {
  let offset = 4 + new DataView(archive).getUint32(0, true);
  const entries = JSON.parse(new TextDecoder().decode(new Uint8Array(archive, 4, offset - 4))) as [string, number][];
  new Set(entries.map(([name]) => name.replace(/[^/]*$/, ''))).forEach(name => fs.mkdirTree(`${PACKAGES}/${name}`));
  for (const [name, size] of entries) {
    fs.writeFile(`${PACKAGES}/${name}`, new Uint8Array(archive, offset, size), { canOwn: true });
    offset += size;
  }
}

async function boot({
  files,
  serverVersion,
  servers: count
}: ToPython & { op: 'boot' }): Promise<(message: ToPython) => void> {
  const module = WebAssembly.compileStreaming(new Response(files['server.wasm']));
  module.catch(fail);
  const servers = new Servers(files['server-worker.js'], module, clock);
  servers.prepare(navigator.hardwareConcurrency > 2 ? count : 0); // two cores are busy with Python and its compiler
  clock.install();
  const python = await loadPython(files);
  Object.assign(globalThis, { python }); // for the browser's console, and for tests
  const [disk, scheduler] = [new Disk(python.FS, python.ERRNO_CODES), new Scheduler(clock)];
  const timekeeper = new Timekeeper(clock, grant => servers.broadcast(grant, disk.isFull()));
  servers.onConfirm = pid => timekeeper.confirm(pid);
  const host = {
    serverVersion,
    // Pyodide would turn a bare promise into a future of its own loop, which costs two more tasks.
    park: (thread: number, delay: number) => ({ promise: scheduler.park(thread, delay) }),
    unpark: scheduler.unpark,
    spawn: (run: Callable) =>
      scheduler.spawn(() =>
        run
          .callPromising()
          .catch(fail)
          .finally(() => run.destroy())
      ),
    startServer: (pid: number, argv: string[], output: string, listener: Listener) =>
      servers.start(pid, argv, disk.connect(output), listener),
    send: servers.send,
    killServer: servers.kill,
    post: (json: string) => post({ op: 'page', json, lost: timekeeper.lost }),
    fail
  };
  const receive = python.pyimport('natslab._system.browser.boot').boot(host, 'natslab.course.playground.site_page');
  timekeeper.setPaused(false);
  setInterval(
    () => post({ op: 'clock', real: realNow(), lost: timekeeper.lost, isDiskFull: disk.isFull() }),
    REPORT_PERIOD
  );
  return message => {
    if (message.op === 'page') {
      receive(message.json);
    } else if (message.op === 'pause') {
      timekeeper.setPaused(message.isPaused);
    }
  };
}

scope.onmessage = ({ data }) => {
  const early: ToPython[] = [];
  scope.onmessage = event => early.push(event.data as ToPython);
  boot(data as ToPython & { op: 'boot' })
    .then(handle => {
      scope.onmessage = event => handle(event.data as ToPython);
      early.forEach(handle);
    })
    .catch(fail);
};
