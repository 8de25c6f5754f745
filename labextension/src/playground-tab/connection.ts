// The kernel of the playground's tab, and the comm to natslab/magics/panel/playground_tab.py.

import { URLExt } from '@jupyterlab/coreutils';
import {
  CommsOverSubshells,
  KernelAPI,
  ServerConnection,
  type Kernel,
  type ServiceManager,
  type Session
} from '@jupyterlab/services';
import type { JSONObject } from '@lumino/coreutils';
import { Signal } from '@lumino/signaling';
import { runInBackground } from '../background';
import { LocalModel } from '../stage/local-model';
import type { ToKernel } from '../stage/wire';
import { findPythonKernel } from '../templates';

const COMM_TARGET = 'natslab.playground';
const SESSION_TYPE = 'natslab-playground';
const RECONNECT_MS = 2000;
const HANDSHAKE_MS = 15_000;

/** Return the code that starts the playground. No file in Jupyter's root folder may shadow a module. */
const buildStartCode = (level: string): string => `import sys
sys.path[:] = filter(None, sys.path)
from natslab.magics.panel import playground_tab
playground_tab.start(get_ipython().kernel, ${JSON.stringify(level)})`;

/** What has happened to the kernel. After `back`, which may be a new process, the page needs a new comm. */
export type KernelChange = 'offline' | 'crashed' | 'back' | 'stopped';

/** The page's code as the kernel's natslab has it, and its model. */
export interface PageParts {
  esm: string;
  css: string;
  model: LocalModel;
}

/** The page's model. It drops what is sent while the kernel is unreachable, which would otherwise take effect later. */
class TabModel extends LocalModel {
  constructor(
    private comm: Kernel.IComm,
    private kernel: Kernel.IKernelConnection
  ) {
    super();
  }

  get(name: string): unknown {
    return name === 'tab' ? true : undefined;
  }

  send(content: ToKernel): void {
    if (!this.comm.isDisposed && this.kernel.connectionStatus === 'connected') {
      this.comm.send(content as unknown as JSONObject);
    }
  }
}

const delay = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));

/** Reconnect while that `isWanted`, or dispose of a kernel that is gone. JupyterLab waits long, and then gives up. */
async function keepConnected(kernel: Kernel.IKernelConnection, isWanted: () => boolean): Promise<void> {
  const isOffline = (): boolean => isWanted() && kernel.connectionStatus !== 'connected';
  while (!kernel.isDisposed) {
    try {
      if (isOffline() && !(await KernelAPI.getKernelModel(kernel.id, kernel.serverSettings))) {
        kernel.dispose();
      } else if (isOffline()) {
        await Promise.race([kernel.reconnect(), delay(HANDSHAKE_MS)]);
      }
    } catch {
      // The server still cannot be reached.
    }
    await delay(RECONNECT_MS);
  }
}

/** Starts or finds the kernel of this browser tab's playground. It never starts one unasked. */
export class PlaygroundConnection {
  readonly changed = new Signal<this, KernelChange>(this);
  private session: Promise<Session.ISessionConnection> | null = null;
  private stopping: Promise<unknown> = Promise.resolve();
  private comm: Kernel.IComm | null = null;
  private processId = ''; // the `session` in the messages of the process that runs the playground

  constructor(
    private services: ServiceManager.IManager,
    private pageId: Promise<string>,
    private name: string
  ) {}

  /**
   * Connect to the playground, which starts at `level` unless it is running; '' is the first unfinished one. Rejects
   * with the reason if it cannot start.
   */
  async open(level: string, signal: AbortSignal): Promise<PageParts> {
    const { kernel } = await (this.session ??= this.startSession());
    signal.throwIfAborted();
    if (!kernel) {
      throw new Error('The kernel has stopped.');
    }
    this.processId = '';
    const { content, header } = await kernel.requestExecute({
      code: buildStartCode(level),
      silent: true,
      stop_on_error: false
    }).done;
    signal.throwIfAborted();
    if (content.status !== 'ok') {
      throw Object.assign(new Error(), 'evalue' in content && { name: content.ename, message: content.evalue });
    }
    this.processId = header.session;
    kernel.commsOverSubshells = CommsOverSubshells.Disabled; // no cell runs that could block the comm
    this.comm?.dispose();
    const comm = (this.comm = kernel.createComm(COMM_TARGET));
    const model = new TabModel(comm, kernel);
    return new Promise((resolve, reject) => {
      comm.onClose = () => reject(new Error("The kernel refused the connection. Jupyter's log may show why."));
      comm.onMsg = ({ content: { data } }) => {
        if (data.op === 'module') {
          resolve({ esm: String(data.esm), css: String(data.css), model });
        } else if (data.op === 'stopped') {
          this.onStopped();
        } else {
          model.deliver(data);
        }
      };
      comm.open({});
    });
  }

  /** Shut the kernel down, also one that is still starting. Without a connection, the server does so later. */
  shutDown(): void {
    const { session } = this;
    this.session = null;
    if (session) {
      const stop = async (started: Session.ISessionConnection): Promise<void> => {
        Signal.disconnectReceiver(this);
        await started.shutdown().finally(() => started.dispose());
      };
      this.stopping = session.then(stop).catch(() => undefined);
    }
  }

  private onStopped(): void {
    this.shutDown();
    this.changed.emit('stopped');
  }

  /** Return this page's session. Jupyter returns the existing one for its path, which names no file. */
  private async startSession(): Promise<Session.ISessionConnection> {
    const { kernelspecs, sessions, serverSettings } = this.services;
    const [pageId] = await Promise.all([this.pageId, kernelspecs.ready, this.stopping]);
    const { name } = findPythonKernel(kernelspecs.specs);
    const session = await sessions.startNew({
      path: `${SESSION_TYPE}-${pageId}`,
      name: this.name,
      type: SESSION_TYPE,
      kernel: { name }
    });
    if (session.kernel) {
      this.watch(session.kernel);
      // A page cannot tell being closed from being reloaded, so the server ends a kernel that is left alone.
      const url = URLExt.join(serverSettings.baseUrl, 'natslab/temporary-kernels', session.kernel.id);
      runInBackground(ServerConnection.makeRequest(url, { method: 'PUT' }, serverSettings));
    }
    return session;
  }

  /** Emit `changed` for this kernel, and reconnect to it as soon as the server can be reached. */
  private watch(kernel: Kernel.IKernelConnection): void {
    let hasConnected = kernel.connectionStatus === 'connected';
    let isRestarting = false;
    kernel.connectionStatusChanged.connect((_, status) => {
      if (hasConnected && !kernel.isDisposed && (status === 'connected' || !isRestarting)) {
        this.changed.emit(status === 'connected' ? 'back' : 'offline');
      }
      hasConnected ||= status === 'connected';
      isRestarting &&= status !== 'connected';
    }, this);
    kernel.statusChanged.connect((_, status) => {
      if (status === 'autorestarting') {
        [isRestarting, this.processId] = [true, ''];
        this.changed.emit('crashed');
      }
    }, this);
    // The WebSocket stays open when Jupyter culls the kernel, or another client restarts it.
    kernel.iopubMessage.connect((_, { header, content }) => {
      if ('restart' in content && content.restart === false) {
        this.onStopped();
      } else if (this.processId && ![this.processId, kernel.clientId].includes(header.session)) {
        this.processId = '';
        this.changed.emit('back');
      }
    }, this);
    kernel.disposed.connect(this.onStopped, this);
    void keepConnected(kernel, () => hasConnected && !isRestarting);
  }
}
