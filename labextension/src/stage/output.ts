// The output of a line that only reads, under the mark that was clicked. It stays when that mark goes.

import { h, plain, say } from './dom';

const GAP = 6; // px to the mark, and to the frame

export class Output {
  readonly el: HTMLElement;
  private code = h('code');
  private text = h('pre', { class: 'nl-mono', tabindex: 0, 'aria-live': 'polite' });
  private awaited = '';
  private mark: SVGElement | null = null;
  private top = 0;

  constructor(signal: AbortSignal) {
    const close = h('button', { type: 'button', class: 'nl-key', 'aria-label': 'Esc: close the output' }, 'Esc');
    this.el = h('div', { class: 'nl-output', role: 'dialog', 'aria-label': 'Output', hidden: true }, h('div', {}, this.code, close), this.text);
    close.addEventListener('click', () => this.close(), { signal });
    // Arrows scroll the text here, and do not step through the tape.
    this.el.addEventListener('keydown', event => event.key === 'Escape' || event.stopPropagation(), { signal });
  }

  get open(): boolean {
    return !this.el.hidden;
  }

  /** The line of that mark was sent to the kernel. */
  wait(line: string, mark: SVGElement): void {
    [this.awaited, this.mark] = [line, mark];
    this.top = mark.getBoundingClientRect().bottom - (this.el.parentElement?.getBoundingClientRect().top ?? 0) + GAP;
    say(this.code, plain(`%${line}`));
    this.el.hidden = false;
    this.draw('runs …', false);
    this.text.focus({ preventScroll: true });
  }

  /** Show what a line answered; false when it is not the one that is waited for. */
  done(line: string, output: string, error: string): boolean {
    const awaited = this.open && line === this.awaited;
    if (awaited) {
      this.draw(error || output || 'done', !!error);
    }
    return awaited;
  }

  close(): void {
    this.el.hidden = true;
    (this.mark?.isConnected ? this.mark : this.el.parentElement)?.focus({ preventScroll: true });
    this.mark = null;
  }

  private draw(text: string, failed: boolean): void {
    const { el } = this;
    say(this.text, plain(text));
    el.classList.toggle('nl-failed', failed);
    const lowest = (el.parentElement?.clientHeight ?? 0) - el.offsetHeight - GAP;
    el.style.top = `${Math.max(GAP, Math.min(this.top, lowest))}px`;
    el.scrollIntoView({ block: 'nearest' });
  }
}
