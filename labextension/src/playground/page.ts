// Assembles the playground: its levels, the board, the panel beside it, and the command line.

import { h, setAttr, setText } from '../stage/dom';
import { Preferences } from '../stage/preferences';
import { followTheme } from '../stage/theme';
import type { TextRun } from '../stage/wire';
import { followAttention } from './attention';
import { Board } from './board';
import { CommandLine } from './command-line';
import { Connection, type Interruption } from './connection';
import { downloadNotebook } from './download';
import { createButton } from './elements';
import { Ending } from './ending';
import { Leaving } from './leaving';
import { Results } from './results';
import { Side } from './side';
import type { Control, HostRequest, LevelKey, Panel, PlaygroundModel, Reply, Request, Script, Update } from './wire';

const INTERRUPTIONS: Record<Interruption, string> = {
  unattended: 'Paused while you were away. Move the pointer or press a key.',
  silent: 'The playground does not answer.',
  stopped: 'This playground has stopped.'
};

export class Page {
  readonly el: HTMLElement;

  private connection: Connection;
  private board: Board;
  private side: Side;
  private commandLine: CommandLine;
  private results: Results;
  private ending: Ending;
  private leaving = new Leaving();
  private title = h('h1', {}, 'Break a shop on real NATS');
  private levels = h('nav', { class: 'pg-levels', 'aria-label': 'Levels' });
  private links = h('div', { class: 'pg-links', hidden: true });
  private veil = h('p', { class: 'pg-veil', role: 'status' }, 'Starting…');
  private code = h('pre', { class: 'pg-code', tabindex: 0, 'aria-label': 'The code of the clients', hidden: true });
  private codeButton = createButton('Code', 'pg-button', () => this.showCode(this.code.hidden !== false));
  private shareButton = createButton('Share', 'pg-button', () => this.share());
  private canShare: boolean;
  private level: LevelKey = 0;
  private opening: LevelKey[] = []; // the levels that were requested and have not started yet
  private latest: Update | null = null;
  private preferences: Preferences;
  private scored: Panel | null = null; // the panel whose goals and counts are shown; null while a level opens
  private scoreTimers = new Set<number>();

  constructor(model: PlaygroundModel, host: HTMLElement, signal: AbortSignal) {
    const isTab = model.get('tab') === true;
    this.canShare = model.get('shares') === true;
    this.shareButton.hidden = true;
    this.preferences = new Preferences(() => undefined, signal);
    this.connection = new Connection(model, signal);
    const request = (each: Request): Promise<Reply> => this.request(each);
    this.results = new Results(line => request({ action: 'stop', line }));
    this.commandLine = new CommandLine(request, () => this.results.stopLatest());
    this.board = new Board(
      model,
      (control, value) => this.use(control, value),
      view => request({ action: 'part', view }),
      signal
    );
    this.side = new Side({
      runButton: this.board.controls.sale,
      controls: this.board.controls.side,
      reset: () => this.openLevel(this.level),
      next: () => this.openLevel(Number(this.level) + 1),
      finish: () => this.showEnding(true),
      fill: command => this.fill(command),
      runExample: index => request({ action: 'example', index })
    });
    this.ending = new Ending(
      () => this.askHost({ action: 'course' }),
      () => this.showEnding(false)
    );
    this.links.append(createButton('Lessons', 'pg-link', () => this.askHost({ action: 'course' })));
    const footer = h(
      'footer',
      { class: 'pg-footer' },
      this.results.strip,
      this.commandLine.el,
      this.codeButton,
      this.shareButton,
      createButton('Open as a notebook', 'pg-button', () => this.openNotebook()),
      this.results.panel
    );
    const heading = h('header', { class: 'pg-heading' }, this.title, this.levels, this.links);
    const main = h('div', { class: 'pg-main' }, this.board.el, this.code, this.ending.el, this.veil);
    this.el = h(
      'div',
      { class: `natslab nl-playground${isTab ? ' pg-tab' : ''}`, 'data-lm-suppress-shortcuts': 'true' },
      h('div', { class: 'pg-layout' }, heading, main, this.side.el, footer),
      this.leaving.el
    );
    host.append(this.el);
    followTheme(this.el, signal);
    this.el.addEventListener('keydown', event => {
      if (event.key === 'Escape') {
        this.results.dismiss();
        this.side.goals.clearNotes();
        this.showEnding(false);
        void this.showCode(false);
      }
    });
    this.el.addEventListener('pointerdown', event => {
      if (!footer.contains(event.target as Node)) {
        this.results.dismiss();
      }
    });
    this.connection.onConsole = update => {
      if (update.op === 'lines') {
        this.results.show(update.lines);
      } else {
        this.commandLine.setHistory(update.history);
      }
    };
    this.connection.onUpdate = update => {
      this.show(update);
    };
    this.connection.onInterruption = reason => {
      this.latest = null;
      this.board.freeze();
      const remedy = isTab || reason === 'unattended' ? '' : ' To start again, run its cell.';
      setText(this.veil, INTERRUPTIONS[reason] + remedy);
    };
    followAttention(
      this.el,
      isAttended => {
        if (isAttended && this.askHost({ action: 'probe' })) {
          this.links.hidden = false;
          this.side.goals.openLesson = lesson => this.askHost({ action: 'lesson', lesson });
        }
        this.connection.attend(isAttended);
      },
      signal
    );
  }

  private show(update: Update | null): void {
    this.latest = update;
    if (!update) {
      return;
    }
    const { panel } = update;
    setText(this.veil, this.opening.length ? 'Starting…' : '');
    if (this.opening.length) {
      this.showLevels(panel);
      this.scored = null;
      this.board.freeze(); // or it would show the old lab's shutdown
      return;
    }
    this.level = panel.level;
    setAttr(this.el, 'data-level', String(panel.level));
    const isSandbox = panel.level === 'sandbox';
    setText(
      this.title,
      isSandbox ? 'Try anything on real NATS' : `${panel.sale ? 'Build' : 'Break'} a shop on real NATS`
    );
    this.codeButton.hidden = isSandbox;
    this.shareButton.hidden = !(isSandbox && this.canShare);
    this.board.show(update);
    this.showScore(update);
  }

  /** Show the goals and counts when the dots have caught up with them; those of a new level, at once. */
  private showScore({ panel, travel }: Update): void {
    const show = (): void => {
      this.scored = panel;
      this.showLevels(panel);
      this.side.show(panel);
    };
    if (panel.level !== this.scored?.level || !travel || this.preferences.reducedMotion) {
      this.scoreTimers.forEach(timer => clearTimeout(timer));
      this.scoreTimers.clear();
      show();
      return;
    }
    const timer = window.setTimeout(() => {
      this.scoreTimers.delete(timer);
      if (this.scored) {
        show();
      }
    }, 1000 * travel);
    this.scoreTimers.add(timer);
  }

  private showLevels({ level, levels }: Panel): void {
    const chosen = this.opening.at(-1) ?? level;
    levels.forEach(([key, title, isComplete], i) => {
      const button: Element =
        this.levels.children.item(i) ??
        this.levels.appendChild(
          createButton('', 'pg-button', () => button.hasAttribute('aria-current') || this.changeLevel(key))
        );
      setText(button, key === 'sandbox' ? title : `${isComplete ? '✓' : key} ${title}`);
      setAttr(button, 'aria-current', key === chosen ? 'page' : '');
    });
  }

  private async use({ key, kind, value: command }: Control, value: string): Promise<boolean> {
    if (kind === 'fill') {
      this.fill(command);
      return true;
    }
    this.showEnding(false);
    return !(await this.request({ action: 'use', key, value })).error;
  }

  private fill(command: string): void {
    this.commandLine.fill(command);
    this.results.showFilled();
  }

  private showEnding(isShown: boolean): void {
    const hadFocus = this.ending.el.matches(':focus-within');
    this.ending.show(isShown, !this.links.hidden);
    this.board.el.inert = isShown || !this.code.hidden;
    if (hadFocus && !isShown) {
      this.board.el.focus({ preventScroll: true });
    }
  }

  /** Send a request, and show its error if it fails. */
  private async request(request: Request): Promise<Reply> {
    const reply = await this.connection.request(request);
    if (reply.error || request.action !== 'complete') {
      this.results.showError(reply.error ?? '');
    } else {
      this.results.dismiss(); // the completions open in its place
    }
    return reply;
  }

  private changeLevel(level: LevelKey): void {
    const work = this.opening.length ? '' : (this.latest?.panel.work ?? '');
    this.leaving.confirm(work, () => this.openLevel(level));
  }

  private async openLevel(level: LevelKey): Promise<void> {
    this.opening.push(level);
    this.show(this.latest);
    this.side.goals.clearNotes();
    this.showEnding(false);
    this.levels.querySelector<HTMLElement>('[aria-current]')?.focus({ preventScroll: true }); // Next is about to vanish
    await this.showCode(false);
    await this.request({ action: 'level', level });
    this.opening.shift();
    this.show(this.latest);
  }

  private async showCode(isShown: boolean): Promise<void> {
    this.code.hidden = !isShown;
    this.showEnding(false);
    setText(this.codeButton, isShown ? 'Hide the code' : 'Code');
    setText(this.code, '');
    if (isShown) {
      const { result } = await this.request({ action: 'code' });
      const runs = (result ?? []) as TextRun[];
      this.code.replaceChildren(...runs.map(([text, classes]) => h('span', { class: classes }, text)));
    }
  }

  /** Have the workbench open a notebook of the present set-up, or else download it. */
  private async openNotebook(): Promise<void> {
    const { result: notebook } = await this.request({ action: 'notebook' });
    const stem = this.level === 'sandbox' ? 'sandbox' : 'shop';
    if (notebook && !this.askHost({ action: 'notebook', notebook, stem })) {
      downloadNotebook(notebook, `${stem}.ipynb`);
    }
  }

  private async share(): Promise<void> {
    const { result } = await this.request({ action: 'share' });
    if (result) {
      this.askHost({ action: 'share', script: result as Script });
    }
  }

  /** Pass a request to the workbench, and return whether there is one. */
  private askHost(detail: HostRequest): boolean {
    return !this.el.dispatchEvent(
      new CustomEvent('natslab:playground', { bubbles: true, cancelable: true, composed: true, detail })
    );
  }
}
