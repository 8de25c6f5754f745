// The widget model of a docked stage, backed by a comm of the workbench instead of a widget.

import type { Kernel } from '@jupyterlab/services';
import type { JSONObject } from '@lumino/coreutils';
import { enableSubshell } from '../compat';
import { LocalModel } from '../stage/local-model';
import type { ToKernel } from '../stage/wire';

/** Adapts a comm to the model interface that a stage expects. */
export class CommModel extends LocalModel {
  constructor(
    private comm: Kernel.IComm,
    private attributes: Record<string, unknown>
  ) {
    super();
  }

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
}
