// Reports the failures of promises that nothing awaits.

import { Signal, type ISignal } from '@lumino/signaling';

const _requestFailed = new Signal<object, string>({});

/** Emitted with an error text when an operation that the user requested has failed. */
export const requestFailed: ISignal<object, string> = _requestFailed;

/**
 * Log the rejection of a promise that is not awaited. With a `label`, which names a user's request, also emit
 * `requestFailed`, so that the user is notified.
 */
export function runInBackground(promise: Promise<unknown>, label = ''): void {
  promise.catch((error: unknown) => {
    console.error('natslab:', label, error);
    if (label) {
      _requestFailed.emit(`${label}: ${error instanceof Error ? error.message : String(error)}`);
    }
  });
}
