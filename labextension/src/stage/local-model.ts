// The base of the models that serve a stage without being a Jupyter widget.

import type { Model, ToKernel } from './wire';

/** Keeps a stage's listeners for 'msg:custom'; other events are ignored. */
export abstract class LocalModel<Message = unknown> implements Model {
  private listeners = new Set<(content: unknown) => void>();

  abstract get(name: string): unknown;
  abstract send(content: ToKernel): void;

  on(event: string, listener: (content: unknown) => void): void {
    if (event === 'msg:custom') {
      this.listeners.add(listener);
    }
  }

  off(_event: string, listener: (content: unknown) => void): void {
    this.listeners.delete(listener);
  }

  /** Pass a message to the stage. */
  deliver(message: Message): void {
    [...this.listeners].forEach(listener => listener(message));
  }
}
