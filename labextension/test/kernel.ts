// Fakes of the parts of a kernel connection and a comm that the workbench uses.

import assert from 'node:assert/strict';
import type { Kernel } from '@jupyterlab/services';
import { Signal } from '@lumino/signaling';

/** Resolve after all pending promise callbacks have run. */
export const flushPromises = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

/** Yield to the event loop until `condition` holds; fail after 10,000 turns. */
export async function waitUntil(condition: () => boolean): Promise<void> {
  for (let i = 0; !condition(); i++) {
    assert.ok(i < 10_000, String(condition));
    await flushPromises();
  }
}

/** A comm that records what is sent, and lets a test act as the kernel. */
export class FakeComm {
  isDisposed = false;
  opened: unknown = null;
  sent: { op: string; id?: number; [name: string]: unknown }[] = [];
  onMsg: (message: unknown) => void = () => undefined;
  onClose: (message: unknown) => void = () => undefined;

  /** Record the data that the comm was opened with. */
  open(data: unknown): void {
    this.opened = data;
  }

  /** Append a message to `sent`. */
  send(data: never): void {
    this.sent.push(data);
  }

  /** Mark the comm as disposed, without calling `onClose`. */
  close(): void {
    this.isDisposed = true;
  }

  /** Mark the comm as disposed. */
  dispose(): void {
    this.isDisposed = true;
  }

  /** Deliver a message to `onMsg`, as if the kernel had sent it. */
  receive(data: object): void {
    this.onMsg({ content: { data } });
  }

  /** Dispose of the comm and call `onClose`, as if the kernel had closed it. */
  closeFromKernel(): void {
    this.isDisposed = true;
    this.onClose({});
  }
}

/** A kernel connection whose status and comms are controlled by a test. */
export class FakeKernel {
  status = 'idle';
  isDisposed = false;
  handleComms = true;
  comms: FakeComm[] = [];
  info: Promise<unknown>;
  statusChanged = new Signal<this, string>(this);
  connectionStatusChanged = new Signal<this, string>(this);
  iopubMessage = new Signal<this, unknown>(this);

  constructor(
    readonly id = 'k1',
    language = 'python'
  ) {
    this.info = Promise.resolve({ language_info: { name: language } });
  }

  /** Create a comm, append it to `comms`, and return it. */
  createComm(): FakeComm {
    this.comms.push(new FakeComm());
    return this.comm;
  }

  /** The most recently created comm. */
  get comm(): FakeComm {
    return this.comms[this.comms.length - 1];
  }

  /** Set the status and emit `statusChanged`. */
  setStatus(status: string): void {
    this.status = status;
    this.statusChanged.emit(status);
  }

  /** Emit the message with which natslab announces that it was loaded. */
  emitHello(): void {
    this.iopubMessage.emit({ header: { msg_type: 'comm_msg' }, content: { comm_id: 'natslab.hello' } });
  }

  /** This fake, typed as a real kernel connection. */
  get connection(): Kernel.IKernelConnection {
    return this as unknown as Kernel.IKernelConnection;
  }
}
