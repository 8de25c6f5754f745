// Our uses of undocumented JupyterLab behaviour, each with its reason. tests/browser/workbench covers them.

import type { Kernel } from '@jupyterlab/services';
import type { JSONObject } from '@lumino/coreutils';

const SUBSHELL_TIMEOUT_MS = 2000; // after which a comm is opened without its subshell

/** The members of CommHandler that the IComm interface does not declare. */
interface SubshellComm {
  commsOverSubshells?: string;
  subshellStarted?: Promise<void>;
}

/**
 * Route a comm's messages through a subshell, so that they are handled while a cell runs. JupyterLab 4.7 does not by
 * default, because not every kernel handler supports it; ours do. Call this before each message: JupyterLab's own
 * setting applies to all comms, and is loaded late.
 */
export function enableSubshell(comm: Kernel.IComm): void {
  const handler = comm as SubshellComm;
  if (handler.commsOverSubshells === 'disabled') {
    handler.commsOverSubshells = 'perCommTarget';
  }
}

/** Open a comm with `data`, after briefly waiting for its subshell, so that a running cell does not block it. */
export async function openComm(comm: Kernel.IComm, kernel: Kernel.IKernelConnection, data: JSONObject): Promise<void> {
  enableSubshell(comm);
  const { subshellStarted } = comm as SubshellComm;
  if (subshellStarted && kernel.supportsSubshells) {
    const timeout = new Promise(resolve => setTimeout(resolve, SUBSHELL_TIMEOUT_MS));
    await Promise.race([subshellStarted.catch(() => undefined), timeout]);
  }
  if (!comm.isDisposed) {
    comm.open(data);
  }
}

/**
 * Remove a comm's handlers and close it, or only dispose of it if the kernel is gone; never throws. The kernel
 * connection keeps a reference to the comm regardless (JupyterLab 4.6), so the comm must not retain anything.
 */
export function closeComm(comm: Kernel.IComm, kernel: Kernel.IKernelConnection): void {
  comm.onMsg = comm.onClose = () => undefined;
  if (!comm.isDisposed) {
    try {
      if (kernel.isDisposed || /restarting|dead|terminating/.test(kernel.status)) {
        comm.dispose();
      } else {
        comm.close();
      }
    } catch {
      // The connection is gone, and so is the comm.
    }
  }
}
