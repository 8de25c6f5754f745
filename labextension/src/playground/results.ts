// The latest command and its result, in one line. A panel has what does not fit there, and the running commands.

import { h, printable, setAttr, setText } from '../stage/dom';
import { createButton, setChildren } from './elements';
import type { Line } from './wire';

const NOTHING_YET = 'Commands (optional)';
const FILLED = 'Press Enter to run this command. You can edit it first.';

/** One command in the panel. */
class Item {
  private command = h('code');
  private output = h('pre', { tabindex: 0 });
  private stop: HTMLElement;
  readonly el: HTMLElement;

  constructor(onStop: () => unknown) {
    this.stop = createButton('Stop', 'pg-button', onStop);
    this.el = h('section', {}, h('header', {}, this.command, this.stop), this.output);
  }

  /** Show a line. The strip has the command and the button of the latest. */
  show({ text, state, output }: Line, isAlone: boolean): HTMLElement {
    setText(this.command, printable(text));
    setText(this.output, output);
    setAttr(this.el, 'data-state', state);
    setAttr(this.output, 'role', state === 'failed' ? 'alert' : '');
    setAttr(this.stop, 'aria-label', `Stop ${printable(text)}`);
    this.output.hidden = !output;
    this.command.hidden = isAlone;
    this.stop.hidden = isAlone || state !== 'running';
    return this.el;
  }
}

export class Results {
  readonly strip: HTMLElement;
  readonly panel = h('div', { class: 'pg-results', role: 'region', 'aria-label': 'Results', hidden: true });

  private command = h('code');
  private summary = h('span', { class: 'pg-summary' });
  private more = createButton('', 'pg-link', () => this.toggle('latest'));
  private stop = createButton('Stop', 'pg-link', () => this.stopLatest());
  private others = createButton('', 'pg-link pg-others', () => this.toggle('running'));
  private items = new Map<number, Item>();
  private lines: Line[] = [];
  private error = ''; // of a request, which has no line
  private isFilled = false; // a button has put a command into the field
  private opened: 'latest' | 'running' | '' = '';
  private announced = ''; // the line and state for which the panel was last opened or closed

  constructor(private onStop: (id: number) => unknown) {
    const log = h('div', { class: 'pg-commands', role: 'log', 'aria-label': 'The latest command' });
    log.append(this.command, this.summary);
    this.strip = h('div', { class: 'pg-strip' }, log, this.more, this.stop, this.others);
    this.draw();
  }

  /** Show the running commands and the latest one. */
  show(lines: Line[]): void {
    if (lines.at(-1)?.id !== this.lines.at(-1)?.id) {
      this.error = '';
      this.isFilled = false;
    }
    this.lines = lines;
    this.draw();
  }

  /** Show why a request has failed, in place of the latest command; '' removes that. */
  showError(error: string): void {
    this.isFilled &&= !error;
    this.error = printable(error);
    this.draw();
  }

  /** Say what to do with a command that a button has put into the field. */
  showFilled(): void {
    this.dismiss();
    this.isFilled = true;
    this.draw();
  }

  /** Close the panel, and forget a request's error. */
  dismiss(): void {
    if (this.panel.matches(':focus-within')) {
      (this.opened === 'running' ? this.others : this.more).focus({ preventScroll: true });
    }
    this.opened = this.error = '';
    this.isFilled = false;
    this.announced = describe(this.lines.at(-1));
    this.draw();
  }

  /** Stop the command that was started last of those that are running, and return whether there is one. */
  stopLatest(): boolean {
    const line = this.lines.filter(({ state }) => state === 'running').at(-1);
    if (line) {
      this.onStop(line.id);
    }
    return line !== undefined;
  }

  private toggle(what: 'latest' | 'running'): void {
    this.opened = this.opened === what ? '' : what;
    this.draw();
  }

  private draw(): void {
    const { error, lines } = this;
    const latest: Line | undefined = error
      ? { id: 0, text: '', state: 'failed', output: error, is_answer: true }
      : lines.filter(() => !this.isFilled).at(-1);
    const placeholder = this.isFilled ? FILLED : NOTHING_YET;
    const running = lines.filter(({ state }) => state === 'running');
    const output = latest?.output ?? '';
    const [first] = output.trimStart().split('\n', 1);
    setText(this.command, printable(latest?.text ?? ''));
    setText(this.summary, latest ? first || (latest.state === 'running' ? 'running…' : '') : placeholder);
    setAttr(this.strip, 'data-state', latest?.state ?? (this.isFilled ? 'filled' : ''));
    const otherCount = running.filter(line => line !== latest).length;
    // The summary is measured in the room that it has beside these.
    setText(this.others, `${running.length} running`);
    this.others.hidden = !otherCount;
    this.summary.hidden = false;
    const isLong = first !== output.trim() || this.summary.scrollWidth > this.summary.clientWidth;
    if (!this.isFilled && describe(latest) !== this.announced) {
      this.announced = describe(latest);
      const isWanted = isLong && (latest?.state === 'failed' || latest?.is_answer === true);
      this.opened = isWanted ? 'latest' : this.opened === 'running' ? 'running' : '';
      this.panel.scrollTop = 0;
    }
    const shown = this.opened === 'running' ? running : this.opened && latest ? [latest] : [];
    this.opened = shown.length ? this.opened : '';
    const isListed = latest !== undefined && shown.includes(latest);
    this.summary.hidden = isListed;
    setAttr(this.summary, 'role', latest?.state === 'failed' ? 'alert' : '');
    this.more.hidden = !isLong && this.opened !== 'latest';
    setText(this.more, this.opened === 'latest' ? 'Hide' : 'Show all');
    setAttr(this.more, 'aria-expanded', String(this.opened === 'latest'));
    this.stop.hidden = latest?.state !== 'running' || this.opened === 'running';
    this.others.hidden = !otherCount && this.opened !== 'running';
    setAttr(this.others, 'aria-expanded', String(this.opened === 'running'));
    this.drawPanel(shown);
  }

  private drawPanel(lines: Line[]): void {
    const previous = this.items;
    this.items = new Map(lines.map(({ id }) => [id, previous.get(id) ?? new Item(() => this.onStop(id))]));
    setChildren(
      this.panel,
      [...this.items.values()].map((item, i) => item.show(lines[i], this.opened === 'latest'))
    );
    this.panel.hidden = !lines.length;
  }
}

const describe = (line?: Line): string => (line ? `${line.id} ${line.state} ${line.id ? '' : line.output}` : '');
