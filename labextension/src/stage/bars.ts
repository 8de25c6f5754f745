// The bars above and below the picture: the header, the rewind banner, the command status and the action buttons.

import { createIcon, formatNumber, h, onActionClick, printable, s, setAttr, setText } from './dom';
import { Layer, type RenderContext } from './marks';
import { formatDuration } from './track';
import type { Action, Cursor, Mark, SceneInfo } from './wire';

/** Return a `<kbd>` element that shows a keyboard shortcut. */
function createKeyHint(text: string): HTMLElement {
  return h('kbd', { class: 'nl-key' }, text);
}

/** Return an unpressed toggle button with a label and its shortcut. */
function createToggle(label: string, shortcut: string): HTMLButtonElement {
  const children = [h('span', {}, label), ' ', createKeyHint(shortcut)];
  return h('button', { type: 'button', class: 'nl-toggle', 'aria-pressed': 'false' }, ...children);
}

/** The view's header: name, servers and sources as drawn by the kernel, and the toolbar buttons. */
export class Header {
  readonly el: HTMLElement;
  readonly picture: SVGSVGElement;
  readonly legend = createToggle('Legend', '?');
  readonly table = createToggle('Table', 'T');
  /** The dock button; visible only where the workbench can put the view beside its notebook. */
  readonly dock = h(
    'button',
    { type: 'button', class: 'nl-dock', 'aria-label': 'Show beside the notebook', title: 'Show beside the notebook' },
    createIcon('M2.5 3.5h11v9h-11zM9.5 3.5v9', 16)
  );
  readonly fullscreen = h(
    'button',
    { type: 'button', class: 'nl-dock nl-screen', 'aria-label': 'Full screen', 'aria-pressed': 'false', title: 'Full screen (P)' },
    createIcon('M2.5 6V2.5H6M10 2.5h3.5V6M13.5 10v3.5H10M6 13.5H2.5V10', 16)
  );
  private layer = s('g');
  private marks: Layer;
  private buttons: HTMLElement;

  constructor(context: RenderContext, zoomButtons: HTMLElement, signal: AbortSignal) {
    this.marks = new Layer(this.layer, context, null, false);
    this.picture = s('svg', { class: 'nl-head-picture', role: 'presentation' }, this.layer);
    this.buttons = h('div', { class: 'nl-header-buttons' }, zoomButtons, this.legend, this.table, this.dock, this.fullscreen);
    this.el = h('div', { class: 'nl-header' }, this.picture, this.buttons);
    const observer = new ResizeObserver(() => this.hideCovered());
    observer.observe(this.el);
    observer.observe(this.buttons);
    signal.addEventListener('abort', () => observer.disconnect(), { once: true });
  }

  /** Replace the header's marks. */
  show(marks: Mark[]): void {
    this.marks.replace(marks);
    this.hideCovered();
  }

  /** Hide each mark that the buttons would cut. The kernel cannot know which buttons there are. */
  private hideCovered(): void {
    const { left } = this.buttons.getBoundingClientRect();
    for (const mark of this.layer.children) {
      (mark as SVGElement).style.visibility = mark.getBoundingClientRect().right > left ? 'hidden' : '';
    }
  }

  /** Set the header's viewBox to the scene's width. */
  resize({ width }: SceneInfo): void {
    setAttr(this.picture, 'viewBox', `0 0 ${formatNumber(width)} 44`);
  }
}

/** A banner that warns that the picture shows a past moment, with a button that returns to the present. */
export class RewindBanner {
  readonly el: HTMLElement;
  onBack: () => void = () => undefined;
  private headline = h('strong');
  private detail = h('span');
  private buttonLabel = h('span');

  constructor(signal: AbortSignal) {
    const back = h('button', { type: 'button', class: 'nl-button nl-strong' }, this.buttonLabel, ' ', createKeyHint('L'));
    this.el = h('div', { class: 'nl-banner', hidden: true }, h('span', {}, this.headline, this.detail), back);
    back.addEventListener('click', () => this.onBack(), { signal });
  }

  /** Update the banner for a picture that is `lag` seconds in the past; hide it if `lag` is below 0.05. */
  show(lag: number, { over = false, recorded = false, foreign = false, shows = '', mode, speed = 1 }: Partial<Cursor> = {}): void {
    this.el.hidden = lag < 0.05;
    if (this.el.hidden) {
      return;
    }
    if (shows && mode === 'replay') {
      setText(this.headline, `${capitalize(printable(shows))}, ${speed < 1 ? `${Math.round(1 / speed)} times slower` : 'once more'}.`);
      setText(this.detail, ' Afterwards, all views return to the present.');
      setText(this.buttonLabel, 'Back to now');
      return;
    }
    const lagText = lag < 120 ? `${lag.toFixed(1)} s` : formatDuration(lag);
    setText(this.headline, `Showing ${lagText} ${over ? 'before the end' : 'ago'}.`);
    const endedText = foreign ? ' This NATS is detached.' : ' The lab has ended.';
    setText(this.detail, recorded ? ' This is a recording.' : over ? endedText : ' The servers are live.');
    setText(this.buttonLabel, over ? 'To the end' : 'Back to live');
  }
}

/** Return `text` with its first letter in upper case. */
function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const BUSY_DELAY_MS = 250; // before a command is shown as still running
const AFTERMATH_MS = 1000; // after a command, in which a change of the view is its own effect
const READING_MS = 6000; // for which an outcome stays, even if it is out of date

/** Return the "running" label, singular or plural according to the number of commands. */
function runningLabel(commands: string[]): string {
  return commands.length > 1 ? 'run …' : 'runs …';
}

/** The status bar for commands sent to the kernel: shows that slow ones are running, and the error of a failed one. */
export class CommandNotice {
  readonly el: HTMLElement;
  private code = h('code');
  private text = h('span');
  private closeButton = h('button', { type: 'button', class: 'nl-key', 'aria-label': 'close' }, '×');
  private timer = 0;
  private confirmed: string[] = []; // the commands to list as done when all have succeeded
  private running: string[] = []; // commands that have not finished
  private headline = ''; // of the view
  private isOver = false;
  private finishedAt: number | null = null; // when the outcome on display appeared, until it is out of date
  private failure: [line: string, error: string] | null = null;

  constructor(signal: AbortSignal) {
    this.el = h('div', { class: 'nl-notice', role: 'alert', hidden: true }, this.code, this.text, this.closeButton);
    this.closeButton.addEventListener('click', () => this.hide(), { signal });
    signal.addEventListener('abort', () => clearTimeout(this.timer), { once: true });
  }

  /**
   * Start tracking commands sent to the kernel, and show them as running after BUSY_DELAY_MS. With `confirm`, their
   * success is shown too, for commands that the user has not seen beforehand.
   */
  start(commands: string[], confirm = false): void {
    this.hide();
    [this.confirmed, this.running, this.failure] = [confirm ? commands : [], commands, null];
    this.timer = window.setTimeout(() => this.draw(commands, runningLabel(commands), 'busy'), BUSY_DELAY_MS);
  }

  /**
   * Record that a command has finished (`error` is '' on success). After the last one, show the latest error or the
   * confirmation, or else hide the bar.
   */
  finish(command: string, error: string): void {
    this.failure = error ? [command, error] : this.failure;
    this.running = this.running.filter(pending => pending !== command);
    if (this.running.length) {
      return;
    }
    this.hide();
    if (this.failure) {
      this.draw([this.failure[0]], this.failure[1], 'failed');
    } else if (this.confirmed.length) {
      this.draw(this.confirmed, 'done', 'done');
    }
    [this.confirmed, this.failure] = [[], null];
  }

  /** Take an outcome away once the view's headline has moved on from it, and at once when the view has ended. */
  follow(headline: string, isOver: boolean): void {
    const age = this.finishedAt === null ? 0 : performance.now() - this.finishedAt;
    if (isOver && !this.isOver) {
      this.hide();
    } else if (headline !== this.headline && age > AFTERMATH_MS) {
      this.finishedAt = null;
      this.timer = window.setTimeout(() => this.hide(), READING_MS - age);
    }
    [this.headline, this.isOver] = [headline, isOver];
  }

  /** Hide the bar and cancel its pending "running" display. */
  hide(): void {
    this.finishedAt = null;
    clearTimeout(this.timer);
    this.el.hidden = true;
  }

  /** Show the bar with the commands and a status text; it has no close button while busy. */
  private draw(commands: string[], text: string, status: 'busy' | 'done' | 'failed'): void {
    setText(this.code, printable(commands.join('\n')));
    setText(this.text, printable(text));
    this.el.classList.toggle('nl-busy', status === 'busy');
    this.el.classList.toggle('nl-done', status === 'done');
    this.closeButton.hidden = status === 'busy';
    this.finishedAt = status === 'busy' ? null : performance.now();
    this.el.hidden = false;
  }
}

/** The row of a view's own action buttons. Each runs a command that a learner could type. */
export class Controls {
  readonly el = h('div', { class: 'nl-controls', hidden: true });
  onAction: (i: number) => void = () => undefined;
  private signature = ''; // JSON of the actions shown, to avoid rebuilding the buttons

  constructor(signal: AbortSignal) {
    onActionClick(this.el, signal, i => this.onAction(i));
  }

  /** Show one button per action, disabled unless `live`; hide the row if there are none. */
  show(controls: Action[], live: boolean): void {
    const signature = JSON.stringify(controls);
    if (this.signature !== signature) {
      this.signature = signature;
      const button = { type: 'button', class: 'nl-button' };
      this.el.replaceChildren(...controls.map(({ label }, i) => h('button', { ...button, 'data-act': i }, printable(label))));
      this.el.hidden = !controls.length;
    }
    controls.forEach(({ line }, i) => {
      const button = this.el.children[i] as HTMLButtonElement;
      button.disabled = !live;
      button.title = live ? printable(line) : 'only in live mode';
    });
  }
}
