// Tells the visitor when the shared time has stopped or slowed down; see clock.ts.

const WINDOW = 5; // reports, which come once a second
const SLOW_SHARE = 0.75; // of the real time
const LONG_STOP = 3000; // ms
const STOP_REPORTS = 6; // for which a stop is mentioned

export class Pace {
  private reports: [real: number, lost: number][] = [];
  private stopReports = 0;
  private cause = '';

  /** Note that the tab has been hidden, which the page answers by pausing the time. */
  noteHidden(): void {
    this.stop('this tab was hidden');
  }

  private stop(cause: string): void {
    [this.reports, this.stopReports, this.cause] = [[], STOP_REPORTS, cause];
  }

  /** Take a report of the real and the lost milliseconds, and return a sentence; '' if all is well. */
  describe(real: number, lost: number): string {
    if (lost - (this.reports.at(-1)?.[1] ?? lost) > LONG_STOP) {
      this.stop('this device was asleep or busy');
    }
    this.reports = [...this.reports.slice(-WINDOW), [real, lost]];
    if (this.stopReports) {
      this.stopReports--;
      return `The playground paused while ${this.cause}. No time passed for its servers and clients.`;
    }
    const [[firstReal, firstLost]] = this.reports;
    const isSlow = this.reports.length > WINDOW && 1 - (lost - firstLost) / (real - firstReal) < SLOW_SHARE;
    return isSlow ? 'This device cannot keep up, so the playground runs in slow motion, with all its timers.' : '';
  }
}
