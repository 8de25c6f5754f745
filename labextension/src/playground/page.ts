// Assembles the playground: its levels, the board, the goals, and the commands that the controls have run.

import { h, printable, setAttr, setText } from '../stage/dom';
import { Preferences } from '../stage/preferences';
import { followTheme } from '../stage/theme';
import type { TextRun } from '../stage/wire';
import { followAttention } from './attention';
import { Board } from './board';
import { Connection, type Interruption } from './connection';
import { createButton } from './elements';
import { Goals } from './goals';
import type { HostRequest, Panel, PlaygroundModel, Reply, Request, Update } from './wire';

const INTERRUPTIONS: Record<Interruption, string> = {
  unattended: 'Paused while you were away. Move the pointer or press a key.',
  silent: 'The playground does not answer.',
  stopped: 'This playground has stopped.'
};

/** Show a command so that no line ends within a flag. */
function showCommand(code: HTMLElement, command: string): void {
  if (code.textContent !== command) {
    code.replaceChildren(...command.split(/(--\S+)/).map((part, i) => (i % 2 ? h('span', {}, part) : part)));
  }
}

export class Page {
  readonly el: HTMLElement;

  private connection: Connection;
  private board: Board;
  private goals: Goals;
  private levels = h('nav', { class: 'pg-levels', 'aria-label': 'Levels' });
  private links = h('div', { class: 'pg-links', hidden: true });
  private commands = [h('code'), h('code')];
  private error = h('p', { class: 'pg-error', role: 'alert' });
  private veil = h('p', { class: 'pg-veil', role: 'status' }, 'Starting…');
  private code = h('pre', { class: 'pg-code', tabindex: 0, 'aria-label': 'The code of the clients', hidden: true });
  private codeButton = createButton('Code', 'pg-button', () => this.showCode(this.code.hidden !== false));
  private level = 0;
  private opening: number[] = []; // the levels that were requested and have not started yet
  private latest: Update | null = null;
  private preferences: Preferences;
  private scored: Panel | null = null; // the panel whose goals and counts are shown; null while a level opens
  private scoreTimers = new Set<number>();

  constructor(model: PlaygroundModel, host: HTMLElement, signal: AbortSignal) {
    const isTab = model.get('tab') === true;
    this.preferences = new Preferences(() => undefined, signal);
    this.connection = new Connection(model, signal);
    this.board = new Board(
      model,
      async (key, value) => !(await this.request({ action: 'use', key, value })).error,
      view => this.request({ action: 'part', view }),
      signal
    );
    this.goals = new Goals(
      () => this.openLevel(this.level),
      () =>
        this.level < this.levels.children.length ? this.openLevel(this.level + 1) : this.askHost({ action: 'course' })
    );
    this.links.append(createButton('Lessons', 'pg-link', () => this.askHost({ action: 'course' })));
    const footer = h(
      'footer',
      { class: 'pg-footer' },
      h('div', { class: 'pg-commands', role: 'log', 'aria-label': 'The commands of your clicks' }, ...this.commands),
      this.codeButton,
      createButton('Open as a notebook', 'pg-button', () => this.openNotebook())
    );
    const heading = h(
      'header',
      { class: 'pg-heading' },
      h('h1', {}, 'Break a shop on real NATS'),
      this.levels,
      this.links
    );
    const main = h('div', { class: 'pg-main' }, this.board.el, this.code, this.error, this.veil);
    this.el = h(
      'div',
      { class: `natslab nl-playground${isTab ? ' pg-tab' : ''}`, 'data-lm-suppress-shortcuts': 'true' },
      h('div', { class: 'pg-layout' }, heading, main, this.goals.el, footer)
    );
    host.append(this.el);
    followTheme(this.el, signal);
    this.el.addEventListener('keydown', event => {
      if (event.key === 'Escape') {
        setText(this.error, '');
        this.goals.clearNotes();
        void this.showCode(false);
      }
    });
    this.el.addEventListener('pointerdown', () => {
      setText(this.error, '');
    });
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
          this.goals.openLesson = lesson => this.askHost({ action: 'lesson', lesson });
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
    this.board.show(update);
    this.showScore(update);
    ['Each click runs a command.', ...(panel.commands.length ? panel.commands : [''])]
      .slice(-2)
      .forEach((command, i) => {
        showCommand(this.commands[i], printable(command));
      });
  }

  /** Show the goals and counts when the dots have caught up with them; those of a new level, at once. */
  private showScore({ panel, travel }: Update): void {
    const show = (): void => {
      this.scored = panel;
      this.showLevels(panel);
      this.goals.show(panel);
    };
    if (panel.level !== this.scored?.level || this.preferences.reducedMotion) {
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
    levels.forEach(([title, isComplete], i) => {
      const button: Element =
        this.levels.children.item(i) ??
        this.levels.appendChild(
          createButton('', 'pg-button', () => button.hasAttribute('aria-current') || this.openLevel(i + 1))
        );
      setText(button, `${isComplete ? '✓' : i + 1} ${title}`);
      setAttr(button, 'aria-current', i + 1 === chosen ? 'page' : '');
    });
  }

  /** Send a request, and show its error if it fails. */
  private async request(request: Request): Promise<Reply> {
    setText(this.error, '');
    const reply = await this.connection.request(request);
    if (reply.error) {
      setText(this.error, printable(reply.error));
    }
    return reply;
  }

  private async openLevel(level: number): Promise<void> {
    this.opening.push(level);
    this.show(this.latest);
    this.goals.clearNotes();
    this.levels.querySelector<HTMLElement>('[aria-current]')?.focus({ preventScroll: true }); // Next is about to vanish
    await this.showCode(false);
    await this.request({ action: 'level', level });
    this.opening.shift();
    this.show(this.latest);
  }

  private async showCode(isShown: boolean): Promise<void> {
    this.code.hidden = !isShown;
    this.board.el.inert = isShown;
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
    if (notebook && !this.askHost({ action: 'notebook', notebook })) {
      const href = `data:application/x-ipynb+json,${encodeURIComponent(JSON.stringify(notebook, null, 1))}`;
      h('a', { href, download: 'shop.ipynb' }).click();
    }
  }

  /** Pass a request to the workbench, and return whether there is one. */
  private askHost(detail: HostRequest): boolean {
    return !this.el.dispatchEvent(
      new CustomEvent('natslab:playground', { bubbles: true, cancelable: true, composed: true, detail })
    );
  }
}
