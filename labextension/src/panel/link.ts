// The workbench's connection to one kernel: whether natslab is loaded, the latest snapshot of its lab, and requests to
// it.

import type { Kernel, KernelMessage } from '@jupyterlab/services';
import type { JSONObject } from '@lumino/coreutils';
import { Signal, type ISignal } from '@lumino/signaling';
import { closeComm, enableSubshell, openComm } from '../compat';
import { parseSnapshot, VERSION, type ActionResult, type DockRequest, type FromKernel, type Requests, type Snapshot } from './wire';

const COMM_TARGET = 'natslab';
const HELLO_COMM_ID = 'natslab.hello'; // on which a kernel announces that natslab was loaded; this comm is never opened
const REPLY_TIMEOUT_MS = 8000; // before an idle kernel that has not answered is tried again
const MAX_TRIES = 2;

/**
 * connecting: the kernel has not answered yet. absent: natslab is not loaded. live: natslab is loaded.
 * lost: the kernel is restarting or unreachable. dead: it has ended. foreign: it does not run Python.
 * mute: it does not answer comms, or another connection handles them.
 */
export type Phase = 'connecting' | 'absent' | 'live' | 'lost' | 'dead' | 'foreign' | 'mute';

/** A failed request, with the kernel's error text and hint. An empty message means that the kernel is gone. */
export class RequestError extends Error {
  constructor(
    message: string,
    readonly hint = ''
  ) {
    super(message);
  }
}

interface PendingRequest {
  resolve: (data: never) => void;
  reject: (error: Error) => void;
}

/** The comm to one kernel's natslab, which reconnects across restarts and lost connections. */
export class KernelLink {
  phase: Phase = 'connecting';
  state: Snapshot | null = null;
  /** The id by which the kernel knows this page. */
  pageId = '';

  private comm: Kernel.IComm | null = null;
  private previousCommClosed: Promise<unknown> = Promise.resolve(); // resolves when the previous comm has been cleaned up
  private lastRequestId = 0;
  private pending = new Map<number, PendingRequest>();
  private subscription: { on: boolean; hz: number } = { on: false, hz: 2 };
  private disposed = false;
  private tries = 0; // comms that were opened but not answered
  private unsupported: 'foreign' | 'mute' | null = null; // why this kernel cannot be used; survives a restart
  private hellos = 0; // how often the kernel has announced natslab
  private justLoaded = false; // natslab was loaded, but has not sent its first snapshot
  private _changed = new Signal<this, void>(this);
  private _docked = new Signal<this, DockRequest>(this);
  private _acted = new Signal<this, ActionResult>(this);
  private _loaded = new Signal<this, void>(this);

  /** `client` resolves to this page's id. A reloaded page has the same id, and replaces its predecessor. */
  constructor(
    readonly kernel: Kernel.IKernelConnection,
    private client: Promise<string>
  ) {
    kernel.statusChanged.connect(this.onStatus, this);
    kernel.connectionStatusChanged.connect(this.onConnection, this);
    kernel.iopubMessage.connect(this.onIopubMessage, this);
    void this.connect();
  }

  /** Emitted when the phase, the snapshot or the kernel's status changes. */
  get changed(): ISignal<this, void> {
    return this._changed;
  }

  /** Emitted when a command in a cell asks to dock a view. */
  get docked(): ISignal<this, DockRequest> {
    return this._docked;
  }

  /** Emitted when the kernel has run an action that was clicked in a view. */
  get acted(): ISignal<this, ActionResult> {
    return this._acted;
  }

  /** Emitted when natslab has just been loaded in the kernel, but not if it was loaded before the page connected. */
  get loaded(): ISignal<this, void> {
    return this._loaded;
  }

  /** Whether the kernel has announced natslab, but has not sent its first snapshot. */
  get isLoading(): boolean {
    return this.justLoaded && this.phase === 'connecting';
  }

  /** Ask the kernel to start or stop sending snapshots, at most `hz` per second; does nothing if unchanged. */
  watch(on: boolean, hz: number): void {
    if (this.subscription.on !== on || this.subscription.hz !== hz) {
      this.subscription = { on, hz };
      this.send({ op: 'watch', on, hz });
    }
  }

  /** Send a request and return the kernel's reply; reject with a RequestError if it fails or the kernel is gone. */
  async request<K extends keyof Requests>(op: K, data: Requests[K]['needs']): Promise<Requests[K]['gets']> {
    const id = ++this.lastRequestId;
    return new Promise((resolve, reject) => {
      this.pending.set(id, { resolve: resolve as PendingRequest['resolve'], reject });
      if (!this.send({ op, id, ...data } as unknown as JSONObject)) {
        this.pending.delete(id);
        reject(new RequestError(''));
      }
    });
  }

  /** Notify the kernel that a docked view was closed. The view's own comm may lose its last message with its subshell. */
  undock(client: string, view: string, filters: string[]): void {
    this.send({ op: 'undock', client, view, of: filters });
  }

  /** Close the comm, reject the pending requests, set the phase to 'dead', and disconnect all signals. */
  dispose(): void {
    if (this.disposed) {
      return;
    }
    this.disposed = true;
    this.disconnect('dead');
    Signal.clearData(this);
  }

  // --- the comm ---

  /** Connect when the kernel announces that natslab was loaded, unless the link is already live. */
  private onIopubMessage(_: unknown, { header, content }: KernelMessage.IIOPubMessage): void {
    if (header.msg_type === 'comm_msg' && (content as { comm_id?: string }).comm_id === HELLO_COMM_ID && this.phase !== 'live') {
      if (this.phase === 'mute') {
        this.disconnect('connecting');
      }
      this.hellos++;
      this.justLoaded = true;
      this.unsupported = null;
      this.tries = 0;
      this.setPhase('connecting');
      void this.connect();
    }
  }

  /** Wait for the kernel, then open the comm unless there is one, or mark the kernel as unsupported; never rejects. */
  private async connect(): Promise<void> {
    const { kernel } = this;
    try {
      this.pageId = await this.client;
      const { language_info } = await kernel.info; // until this resolves, the kernel may not be running
      await this.previousCommClosed;
      if (this.disposed || this.comm || kernel.isDisposed) {
        return;
      }
      if (language_info.name !== 'python') {
        this.markUnsupported('foreign');
      } else if (!kernel.handleComms) {
        this.markUnsupported('mute');
      } else {
        await this.open();
      }
    } catch {
      // The kernel went away in the meantime; the status handler deals with that.
    }
  }

  /** Open the comm, request a first snapshot, and start the reply timeout. */
  private async open(): Promise<void> {
    const { kernel } = this;
    const comm = (this.comm = kernel.createComm(COMM_TARGET));
    const hellos = this.hellos;
    comm.onMsg = message => {
      if (this.comm === comm) {
        this.handleMessage(message.content.data as unknown as FromKernel);
      }
    };
    comm.onClose = () => {
      if (this.comm === comm) {
        this.comm = null;
        // The next comm must not get this one's subshell, which is about to be deleted.
        this.previousCommClosed = new Promise(resolve => setTimeout(resolve, 0));
        this.rejectPending();
        // The refusal comes from a subshell's thread, so the hello of a running cell can overtake it.
        if (this.hellos > hellos) {
          void this.connect();
        } else {
          this.setPhase('absent');
        }
      }
    };
    await openComm(comm, kernel, { version: VERSION, client: this.pageId });
    // A kernel without natslab closes the comm; one with natslab answers with a snapshot.
    this.send({ op: 'watch', ...this.subscription, on: true });
    this.startReplyTimeout(comm);
  }

  /**
   * If an idle kernel leaves `comm` unanswered, reconnect, and after MAX_TRIES mark it 'mute'; a busy one gets more
   * time.
   */
  private startReplyTimeout(comm: Kernel.IComm): void {
    setTimeout(() => {
      if (this.comm !== comm || this.phase === 'live') {
        return;
      }
      if (this.kernel.status !== 'idle') {
        this.startReplyTimeout(comm);
        return;
      }
      if (++this.tries < MAX_TRIES) {
        this.comm = null;
        closeComm(comm, this.kernel);
        void this.connect();
      } else {
        this.markUnsupported('mute'); // the comm stays open, because an overloaded kernel may still answer
      }
    }, REPLY_TIMEOUT_MS);
  }

  /** Set the phase to `reason`, and remember it across kernel restarts. */
  private markUnsupported(reason: 'foreign' | 'mute'): void {
    this.unsupported = reason;
    this.setPhase(reason);
  }

  /** Send data over the comm, and return whether that succeeded. */
  private send(data: JSONObject): boolean {
    const { comm } = this;
    if (!comm || comm.isDisposed) {
      return false;
    }
    try {
      enableSubshell(comm);
      comm.send(data);
      return true;
    } catch {
      return false; // the kernel is gone; the status handler deals with that
    }
  }

  /** Handle a kernel message: store a newer snapshot, settle a request, answer a probe, or emit `acted` or `docked`. */
  private handleMessage(message: FromKernel): void {
    switch (message.op) {
      case 'state':
        if (!this.state || message.seq > this.state.seq) {
          const first = this.phase !== 'live';
          this.state = parseSnapshot(message);
          this.setPhase('live');
          if (first) {
            this.tries = 0;
            this.unsupported = null;
            this.send({ op: 'watch', ...this.subscription });
          }
          if (this.justLoaded) {
            this.justLoaded = false;
            this._loaded.emit();
          }
        }
        break;
      case 'answer': {
        const request = this.pending.get(message.id);
        this.pending.delete(message.id);
        if (message.error !== undefined) {
          request?.reject(new RequestError(message.error, message.hint));
        } else {
          request?.resolve(message as never);
        }
        break;
      }
      case 'acted':
        this._acted.emit(message);
        break;
      case 'probe':
        this.send({ op: 'alive' });
        break;
      case 'dock':
        this._docked.emit(message);
        break;
    }
  }

  /** Close the comm, clear the snapshot, reject the pending requests, and enter `phase`. */
  private disconnect(phase: Phase): void {
    const { comm } = this;
    this.comm = null;
    this.state = null;
    this.rejectPending();
    if (comm) {
      closeComm(comm, this.kernel);
    }
    this.setPhase(phase);
  }

  /** Reject all pending requests with an empty RequestError. */
  private rejectPending(): void {
    const requests = [...this.pending.values()];
    this.pending.clear();
    requests.forEach(({ reject }) => reject(new RequestError('')));
  }

  /** Set the phase, clear the snapshot unless it is 'live', and emit `changed`. */
  private setPhase(phase: Phase): void {
    this.phase = phase;
    if (phase !== 'live') {
      this.state = null;
    }
    this._changed.emit();
  }

  // --- the kernel ---

  /** Follow the kernel's status: disconnect when it restarts or dies, and reset the phase when it is back. */
  private onStatus(_: unknown, status: Kernel.Status): void {
    if (status === 'restarting' || status === 'autorestarting') {
      this.disconnect('lost');
    } else if (status === 'dead') {
      this.disconnect('dead');
    } else if (status === 'starting' || status === 'idle' || status === 'busy') {
      if (this.phase === 'lost' || this.phase === 'dead') {
        this.setPhase(this.unsupported ?? 'absent'); // a new kernel has no natslab; it sends a hello when that changes
      } else {
        this._changed.emit();
      }
    }
  }

  /** Disconnect when the connection to the kernel is lost, and open a new comm when it is back: the old may be gone. */
  private onConnection(_: unknown, status: Kernel.ConnectionStatus): void {
    if (status === 'disconnected' || status === 'connecting') {
      // The hello of a kernel that loads natslab in the meantime may be lost too.
      if (this.phase === 'live' || this.phase === 'absent' || this.isLoading) {
        this.disconnect('lost');
      }
    } else if (this.phase === 'lost' && !this.comm && this.kernel.status !== 'restarting') {
      void this.connect();
    }
  }
}
