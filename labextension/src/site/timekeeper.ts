// Advances the shared time in rounds. A round begins only when every server has confirmed the previous one.

import { type Clock, type Grant, realNow, realSetTimeout } from './clock';

const PERIOD = 100; // ms between two rounds
const SLACK = 100; // by which a round may be late before the time stops
// While rounds are late, messages wait as long on each hop. Short grants keep that wait small in shared time.
const [LATE, SHORT_PERIOD, SHORT_SLACK, RECOVERY_ROUNDS] = [50, 20, 20, 10];

export class Timekeeper {
  private unconfirmed = new Set<number>();
  private due = 0; // the real time of the next round
  private isScheduled = false;
  private isPaused = false;
  private shortRounds = 0;

  /** `broadcast` sends a grant to the servers, and returns the IDs of those that will confirm it. */
  constructor(
    private clock: Clock,
    private broadcast: (grant: Grant) => number[]
  ) {}

  /** How far the shared time is behind the real one, in milliseconds. */
  get lost(): number {
    const { lost, horizon } = this.clock.grant;
    return Math.max(lost, realNow() - horizon);
  }

  /** Start the rounds, or let the time stop at the end of the present grant. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
    this.due = realNow();
    this.schedule();
  }

  /** Note that a server has confirmed the latest grant, or has ended. */
  confirm(pid: number): void {
    this.unconfirmed.delete(pid);
    this.schedule();
  }

  private schedule(): void {
    if (!this.unconfirmed.size && !this.isScheduled) {
      this.isScheduled = true;
      realSetTimeout(this.beginRound, this.due - realNow());
    }
  }

  private beginRound = (): void => {
    this.isScheduled = false;
    if (this.isPaused) {
      return;
    }
    const { lost } = this;
    const sent = realNow();
    this.shortRounds = sent - this.due > LATE ? RECOVERY_ROUNDS : Math.max(0, this.shortRounds - 1);
    const [period, slack] = this.shortRounds ? [SHORT_PERIOD, SHORT_SLACK] : [PERIOD, SLACK];
    const { epoch, horizon } = this.clock.grant;
    const granted = Number.isFinite(horizon) ? horizon : 0; // a server may have reached it already
    const grant = { sent, lost, epoch, horizon: Math.max(granted, sent - lost + period + slack) };
    this.due = sent + period;
    this.clock.follow(grant);
    this.unconfirmed = new Set(this.broadcast(grant));
    this.schedule();
  };
}
