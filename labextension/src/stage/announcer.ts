// Announces a view's summary to screen readers through a polite live region, at most once every two seconds.

import { h, printable } from './dom';

const MIN_INTERVAL_MS = 2000;

/** A throttled ARIA live region. */
export class Announcer {
  readonly el = h('div', { class: 'nl-sr', role: 'log', 'aria-live': 'polite', 'aria-atomic': 'true' });
  private announced = '';
  private pending = '';
  private announcedAt = -MIN_INTERVAL_MS;
  private timer = 0;

  constructor(signal: AbortSignal) {
    signal.addEventListener('abort', () => clearTimeout(this.timer), { once: true });
  }

  /** Announce `text` now, or when the minimum interval is over. Repeats are ignored, and the latest text wins. */
  announce(text: string): void {
    this.pending = printable(text);
    if (this.pending === this.announced || this.timer) {
      return;
    }
    const wait = this.announcedAt + MIN_INTERVAL_MS - performance.now();
    if (wait > 0) {
      this.timer = window.setTimeout(() => this.flush(), wait);
    } else {
      this.flush();
    }
  }

  /** Write the pending text to the live region, unless it is already there. */
  private flush(): void {
    this.timer = 0;
    if (this.pending !== this.announced) {
      this.announced = this.pending;
      this.announcedAt = performance.now();
      this.el.textContent = this.announced;
    }
  }
}
