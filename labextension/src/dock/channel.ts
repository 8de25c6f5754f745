// The widget model of a docked stage, backed by a comm of the workbench instead of a widget.

import type { Kernel } from '@jupyterlab/services';
import type { JSONObject } from '@lumino/coreutils';
import { enableSubshell } from '../compat';
import type { Model, ToKernel } from '../stage/wire';

/** Adapts a comm to the model interface that a stage expects. */
export class CommModel implements Model {
  private listeners = new Set<(content: unknown) => void>();

  constructor(
    private comm: Kernel.IComm,
    private attributes: Record<string, unknown>
  ) {}

  /** Return one of the fixed attributes passed to the constructor. */
  get(name: string): unknown {
    return this.attributes[name];
  }

  /** Send a stage's message over the comm; throw if the comm is disposed. */
  send(content: ToKernel): void {
    if (this.comm.isDisposed) {
      throw new Error('The kernel has stopped.');
    }
    enableSubshell(this.comm);
    this.comm.send(content as unknown as JSONObject);
  }

  /** Add a listener for 'msg:custom'; other events are ignored. */
  on(event: string, listener: (content: unknown) => void): void {
    if (event === 'msg:custom') {
      this.listeners.add(listener);
    }
  }

  /** Remove a listener for 'msg:custom'. */
  off(event: string, listener: (content: unknown) => void): void {
    if (event === 'msg:custom') {
      this.listeners.delete(listener);
    }
  }

  /** Pass a kernel message to the stage's listeners. */
  deliver(content: unknown): void {
    for (const listener of [...this.listeners]) {
      listener(content);
    }
  }
}
