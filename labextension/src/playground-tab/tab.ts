// The playground's own tab: the page, or a note on why it is not running.

import type { TranslationBundle } from '@jupyterlab/translation';
import { Widget } from '@lumino/widgets';
import { importStage } from '../dock/stage-module';
import { PLAYGROUND_ID } from '../ids';
import { playgroundIcon } from '../panel/icons';
import { h } from '../stage/dom';
import type { KernelChange, PlaygroundConnection } from './connection';

const ATTENDED_MS = 120_000; // after the user's last input

type Phase = 'starting' | 'live' | 'offline' | 'waiting' | 'stopped' | 'failed';

/** Shows the playground, and brings it back after a lost connection or kernel. Disposing of it ends the kernel. */
export class PlaygroundTab extends Widget {
  private phase: Phase = 'starting';
  private attempt = new AbortController(); // to connect
  private pageLifetime = new AbortController();
  private hasCrashed = false; // since the last attempt to connect
  private attendedAt = Date.now();
  private host = h('div', { class: 'natslab-playground-page' });
  private note = h('div', { class: 'natslab-playground-note', role: 'status' });
  private style = h('style');
  private planBar = h('p', { class: 'natslab-playground-plan' });

  constructor(
    private connection: PlaygroundConnection,
    private trans: TranslationBundle,
    private lastLevel: string,
    private openCourse: () => void
  ) {
    super();
    this.id = PLAYGROUND_ID;
    this.addClass('natslab-playground');
    Object.assign(this.title, { label: trans.__('Playground'), icon: playgroundIcon, closable: true });
    this.node.tabIndex = -1;
    this.node.append(this.style, this.host, this.note);
    for (const type of ['pointermove', 'pointerdown', 'keydown']) {
      this.node.addEventListener(type, () => this.onAttended(), { capture: true });
    }
    connection.changed.connect(this.onKernelChanged, this);
    void this.connect();
  }

  /** The level that the page shows, or showed last. */
  get level(): string {
    return this.host.querySelector<HTMLElement>('.nl-playground')?.dataset.level ?? this.lastLevel;
  }

  /** Show a line above the page with the playground's place in a workshop's plan, and a button that leads on. */
  showPlan(text: string, label: string, goOn: () => void): void {
    const button = h('button', { type: 'button' }, label);
    button.addEventListener('click', goOn);
    this.planBar.replaceChildren(h('span', {}, text), button);
    this.host.before(this.planBar);
  }

  dispose(): void {
    if (!this.isDisposed) {
      this.attempt.abort();
      this.pageLifetime.abort();
      this.connection.shutDown();
      super.dispose();
    }
  }

  protected onCloseRequest(): void {
    this.dispose();
  }

  protected onActivateRequest(): void {
    if (!this.node.contains(document.activeElement)) {
      this.node.focus();
    }
    this.onAttended();
  }

  private onAttended(): void {
    this.attendedAt = Date.now();
    if (this.phase === 'waiting') {
      void this.connect();
    }
  }

  /** Start the playground or find the running one, and replace the page. */
  private async connect(): Promise<void> {
    const { trans } = this;
    const { signal } = (this.attempt = new AbortController());
    this.lastLevel = this.level;
    if (this.hasCrashed) {
      this.showCrash('starting'); // Jupyter reconnects before anyone could have read it
    } else {
      this.setPhase('starting', trans.__('Opening the shop…'));
    }
    this.hasCrashed = false;
    try {
      const { esm, css, model } = await this.connection.open(this.lastLevel, signal);
      const { default: page } = await importStage(esm);
      signal.throwIfAborted();
      this.pageLifetime.abort();
      this.pageLifetime = new AbortController();
      this.style.textContent = css;
      this.setPhase('live');
      page.render({ model, el: this.host, signal: this.pageLifetime.signal });
    } catch (error) {
      if (!signal.aborted) {
        const { name, message } = error instanceof Error ? error : new Error(String(error));
        const advice = trans.__(
          "Install the same version of natslab for Jupyter's default Python kernel as for Jupyter."
        );
        this.fail(['ModuleNotFoundError', 'ImportError'].includes(name) ? `${message}\n${advice}` : message);
      }
    }
  }

  private showCrash(phase: Phase): void {
    const { trans } = this;
    this.setPhase(phase, trans.__('The kernel has died.'), trans.__('This level starts again in a moment.'));
  }

  private fail(reason: string): void {
    const { trans } = this;
    this.connection.shutDown();
    this.setPhase('failed', trans.__('The playground could not start.'), reason, trans.__('Try again'));
  }

  private onKernelChanged(_: unknown, change: KernelChange): void {
    const { trans } = this;
    this.attempt.abort();
    if (this.phase === 'starting' && (change === 'crashed' || change === 'stopped')) {
      this.fail(trans.__("Its kernel ended while starting. Jupyter's log may show why."));
    } else if (change === 'stopped') {
      const reason = trans.__('Its kernel was shut down, which also happens after a long break.');
      this.setPhase('stopped', trans.__('The shop has closed.'), reason, trans.__('Open the shop again'));
    } else if (change === 'crashed') {
      this.hasCrashed = true;
      this.showCrash('offline');
    } else if (change === 'offline') {
      this.setPhase(
        'offline',
        trans.__('The connection to Jupyter is lost.'),
        trans.__('The playground continues when it is back.')
      );
    } else if (this.isVisible && Date.now() - this.attendedAt < ATTENDED_MS) {
      void this.connect();
    } else {
      // Connecting counts as activity, so an unsteady network would keep Jupyter from culling the kernel.
      this.setPhase(
        'waiting',
        trans.__('The playground is waiting for you.'),
        trans.__('Move the pointer here to continue.')
      );
    }
  }

  /** Show a note over the page, except while it is live. With `retry`, a button's label, the user decides what follows. */
  private setPhase(phase: Phase, headline = '', detail = '', retry = ''): void {
    const hadFocus = this.node.contains(document.activeElement);
    this.node.dataset.phase = this.phase = phase;
    this.host.inert = phase !== 'live';
    this.note.hidden = phase === 'live';
    this.note.replaceChildren(h('h2', {}, headline), h('p', {}, detail));
    if (retry) {
      const again = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, retry);
      const course = h(
        'button',
        { type: 'button', class: 'jp-mod-styled jp-mod-reject' },
        this.trans.__('Go to the lessons')
      );
      again.addEventListener('click', () => void this.connect());
      course.addEventListener('click', this.openCourse);
      this.note.append(again, course);
    }
    if (hadFocus) {
      this.node.focus();
    }
  }
}
