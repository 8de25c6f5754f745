// The clock of a worker. All workers share one time, which stops whenever one of them cannot keep up.
// A stall, a hidden tab or a sleeping computer therefore never lets an ack wait or an election timer expire.

/** Permission to run until `horizon`. All times are in milliseconds. */
export interface Grant {
  /** The real time at which the Python worker sent it. */
  sent: number;
  /** How far the shared time has fallen behind that real time. */
  lost: number;
  horizon: number;
  /** The Unix time at the shared time 0. */
  epoch: number;
}

interface Timer {
  due: number;
  callback: () => void;
  native: number; // 0 while it waits for a grant
}

const STEP = 0.001; // by which each reading exceeds the last, so that events keep their order

export const realNow = performance.now.bind(performance);
export const realSetTimeout = setTimeout.bind(globalThis);
export const realClearTimeout = clearTimeout.bind(globalThis);

export class Clock {
  grant: Grant = { sent: 0, lost: 0, horizon: Infinity, epoch: Date.now() - realNow() };

  private skew = 0; // of this worker's real time against the Python worker's
  private hasSkew = false;
  private last = 0;
  private isHeld = false;
  private timers = new Map<number, Timer>();
  private lastId = 0;

  now = (): number => {
    const { lost, horizon } = this.grant;
    this.last = Math.max(this.last + STEP, Math.min(realNow() - this.skew - lost, horizon));
    return this.last;
  };

  /** Make this the clock that Python or Go reads. */
  install(): void {
    performance.now = this.now;
    Date.now = () => this.grant.epoch + this.now();
  }

  /** Follow a grant of this worker's own. */
  follow(grant: Grant): void {
    this.grant = grant;
    this.rearm();
  }

  /** Follow a grant from another worker. The quickest one so far tells how their real times differ. */
  followRemote(grant: Grant): void {
    const skew = realNow() - grant.sent;
    this.skew = this.hasSkew ? Math.min(this.skew, skew) : skew;
    this.hasSkew = true;
    this.follow(grant);
  }

  /** Let no timer fire while the time goes on, as in a frozen process. */
  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.rearm();
  }

  setTimeout = (callback: () => void, delay: number): number => {
    const timer = { due: this.now() + delay, callback, native: 0 };
    this.timers.set(++this.lastId, timer);
    this.arm(this.lastId, timer);
    return this.lastId;
  };

  clearTimeout = (id: number): void => {
    realClearTimeout(this.timers.get(id)?.native);
    this.timers.delete(id);
  };

  private rearm(): void {
    this.timers.forEach((timer, id) => {
      if (!timer.native) {
        this.arm(id, timer);
      }
    });
  }

  private arm(id: number, timer: Timer): void {
    const fire = (): void => {
      timer.native = 0;
      if (this.isHeld) {
        return;
      }
      if (this.now() >= timer.due) {
        this.timers.delete(id);
        timer.callback();
      } else if (timer.due <= this.grant.horizon) {
        this.arm(id, timer);
      }
    };
    timer.native = realSetTimeout(fire, Math.ceil(timer.due - this.now()));
  }
}
