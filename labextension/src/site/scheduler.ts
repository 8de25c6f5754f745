// Suspends and resumes Python's cooperative threads; see natslab/_system/browser/threads.py.

import { type Clock, realNow } from './clock';

const MAX_TASK = 4; // ms for which threads may follow each other before messages and timers get their turn

export class Scheduler {
  private parked = new Map<number, [resume: () => void, timer: number]>();
  private deferred: (() => void)[] = [];
  private channel = new MessageChannel(); // unlike nested timers, it has no minimum delay
  private busySince = 0;
  private runnable = 0; // threads that run, or are about to

  constructor(private clock: Clock) {
    this.channel.port1.onmessage = () => {
      this.busySince = realNow();
      this.deferred.splice(0).forEach(resume => resume());
    };
  }

  /** Run a thread's function, which returns a promise of its end. */
  spawn(run: () => Promise<unknown>): void {
    void new Promise<void>(resolve => this.resume(resolve)).then(run).finally(() => this.runnable--);
  }

  park = (thread: number, delay: number): Promise<void> =>
    new Promise(resolve => {
      if (delay === 0) {
        this.resume(resolve);
      } else {
        this.parked.set(thread, [resolve, delay < 0 ? 0 : this.clock.setTimeout(() => this.unpark(thread), delay)]);
      }
      this.runnable--;
    });

  unpark = (thread: number): void => {
    const entry = this.parked.get(thread);
    if (entry) {
      this.parked.delete(thread);
      this.clock.clearTimeout(entry[1]);
      this.resume(entry[0]);
    }
  };

  private resume(resolve: () => void): void {
    if (!this.runnable++) {
      this.busySince = realNow();
    }
    if (realNow() - this.busySince < MAX_TASK) {
      resolve();
    } else if (this.deferred.push(resolve) === 1) {
      this.channel.port2.postMessage(0);
    }
  }
}
