// The output of a read-only command or of Why?, shown below the mark that was clicked. It stays open if that mark disappears.

import { h, printable, setText } from './dom';
import type { Fate } from './wire';

export const WHY = 'natslab why'; // the command with which the popover waits for a message's fate
const GAP = 6; // px to the mark, and to the edges of the stage

/** The popover that shows a read-only command and its output. */
export class OutputPopover {
  readonly el: HTMLElement;
  onSeek: (n: number) => void = () => undefined;
  private code = h('code');
  private text = h('pre', { class: 'nl-mono', tabindex: 0, 'aria-live': 'polite' });
  private fate = h('div', { class: 'nl-fate', tabindex: -1, 'aria-live': 'polite', hidden: true });
  private command = ''; // the command whose output is expected
  private mark: SVGElement | null = null;
  private top = 0;

  constructor(signal: AbortSignal) {
    const close = h('button', { type: 'button', class: 'nl-key', 'aria-label': 'Esc: close the output' }, 'Esc');
    this.el = h('div', { class: 'nl-output', role: 'dialog', 'aria-label': 'Output', hidden: true }, h('div', {}, this.code, close), this.text, this.fate);
    close.addEventListener('click', () => this.close(), { signal });
    const dismissFate = (event: Event): void => {
      if (this.command === WHY && !event.composedPath().includes(this.el)) {
        this.el.hidden = true;
      }
    };
    document.addEventListener('pointerdown', dismissFate, { signal });
    // Here the arrow keys scroll the text, instead of stepping through the tape.
    this.el.addEventListener('keydown', event => event.key === 'Escape' || event.stopPropagation(), { signal });
  }

  /** Whether the popover is visible. */
  get isOpen(): boolean {
    return !this.el.hidden;
  }

  /** Open and focus the popover below `mark`, showing `command` as running. */
  start(command: string, mark: SVGElement): void {
    [this.command, this.mark] = [command, mark];
    this.top = mark.getBoundingClientRect().bottom - (this.el.parentElement?.getBoundingClientRect().top ?? 0) + GAP;
    setText(this.code, printable(`%${command}`));
    this.el.hidden = false;
    this.draw('runs …', false);
    this.text.focus({ preventScroll: true });
  }

  /** Show a command's output or error and return true; return false if the popover is not open for that command. */
  finish(command: string, output: string, error: string): boolean {
    const expected = this.isOpen && command === this.command;
    if (expected) {
      this.draw(error || output || 'done', !!error);
    }
    return expected;
  }

  /** Show a message's steps, each with a button that goes there, if the popover is waiting for them. */
  showFate({ key, line, steps, notes }: Fate): void {
    if (!this.isOpen || this.command !== WHY || this.mark?.dataset.key !== key) {
      return;
    }
    const items = steps.map(({ text, advice, n }) => {
      const button = h('button', { type: 'button', class: 'nl-button' }, 'Show');
      button.addEventListener('click', () => {
        this.close();
        this.onSeek(n);
      });
      return h('li', {}, h('p', {}, printable(text), h('small', {}, printable(advice))), button);
    });
    setText(this.code, printable(`%${line}`));
    this.fate.replaceChildren(h('ol', {}, ...items), ...notes.map(note => h('small', {}, printable(note))));
    [this.text.hidden, this.fate.hidden] = [true, false];
    this.fate.focus({ preventScroll: true });
    this.place();
  }

  /** Hide the popover and return the focus to its mark, or to the stage if the mark is gone. */
  close(): void {
    this.el.hidden = true;
    (this.mark?.isConnected ? this.mark : this.el.parentElement)?.focus({ preventScroll: true });
    this.mark = null;
  }

  /** Show `text`, styled as an error if `failed`. */
  private draw(text: string, failed: boolean): void {
    setText(this.text, printable(text));
    [this.text.hidden, this.fate.hidden] = [false, true];
    this.el.classList.toggle('nl-failed', failed);
    this.place();
  }

  /** Keep the popover inside the stage, and scroll it into view. */
  private place(): void {
    const { el } = this;
    const maxTop = (el.parentElement?.clientHeight ?? 0) - el.offsetHeight - GAP;
    el.style.top = `${Math.max(GAP, Math.min(this.top, maxTop))}px`;
    el.scrollIntoView({ block: 'nearest' });
  }
}
