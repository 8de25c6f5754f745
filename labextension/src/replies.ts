// Waiting for a kernel's reply that may never arrive.

import type { Kernel, KernelMessage } from '@jupyterlab/services';

const REPLY_LAG = 1000; // milliseconds after the kernel's "idle", which may overtake the reply

/** A request or its reply was lost with the connection, so nobody knows whether the kernel has run it. */
export class LostReplyError extends Error {
  constructor() {
    super('The connection to the kernel was lost. Try again.');
  }
}

/** The kernel ended a request without a reply, as ipykernel does if it is interrupted just before or after the code. */
export class NoReplyError extends Error {
  constructor() {
    super('The kernel was interrupted. Try again.');
  }
}

/**
 * Return `future.done`, but cancel the future and reject with one of these errors once its reply can no longer arrive.
 *
 * A broken connection alone does not show that, because Jupyter's server keeps replies until the page is back. But a
 * kernel runs requests in order: if it finishes an empty one that was sent later, this one gets no reply.
 */
export async function waitForReply<Reply extends KernelMessage.IShellMessage>(
  kernel: Kernel.IKernelConnection,
  future: Kernel.IShellFuture<KernelMessage.IShellMessage, Reply>
): Promise<Reply> {
  let failure: Error | undefined;
  let isWaiting = true;
  let timer: number | undefined;
  const cancelIfOvertaken = async (error: Error): Promise<void> => {
    await kernel.requestExecute({ code: '', silent: true, stop_on_error: false }).done;
    // A finished future may still bring a cell's later output.
    if (isWaiting) {
      failure = error;
      future.dispose();
    }
  };
  future.registerMessageHook(({ content }) => {
    if ('execution_state' in content && content.execution_state === 'idle') {
      timer = window.setTimeout(() => {
        if (kernel.connectionStatus === 'connected') {
          cancelIfOvertaken(new NoReplyError()).catch(() => undefined);
        }
      }, REPLY_LAG);
    }
    return true;
  });
  const recover = async (): Promise<void> => {
    await Promise.resolve(); // the other listeners get this status before the next one
    if (kernel.connectionStatus === 'disconnected') {
      await kernel.reconnect(); // JupyterLab gives up after seven attempts
    } else if (kernel.connectionStatus === 'connected') {
      await cancelIfOvertaken(new LostReplyError());
    }
  };
  // After a failure, either the status changes again, or the kernel is gone and has cancelled the future.
  const onStatus = (): void => void recover().catch(() => undefined);
  kernel.connectionStatusChanged.connect(onStatus);
  if (kernel.connectionStatus === 'disconnected') {
    onStatus();
  }
  try {
    return await future.done;
  } catch (error) {
    throw failure ?? error;
  } finally {
    isWaiting = false;
    window.clearTimeout(timer);
    kernel.connectionStatusChanged.disconnect(onStatus);
  }
}
