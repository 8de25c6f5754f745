// A view docked beside its notebook. It follows the notebook's kernel, and explains why when there is no picture.

import type { DocumentRegistry } from '@jupyterlab/docregistry';
import type { Kernel } from '@jupyterlab/services';
import type { TranslationBundle } from '@jupyterlab/translation';
import { Signal, type ISignal } from '@lumino/signaling';
import { Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { closeComm, enableSubshell, openComm } from '../compat';
import { h } from '../stage/dom';
import type { CommandRunner } from '../panel/runner';
import { UP } from '../panel/commands';
import type { KernelLink } from '../panel/link';
import type { KernelLinks } from '../panel/links';
import { hasTarget } from '../panel/wire';
import { placeholderFor, type Placeholder } from '../panel/format';
import { CommModel } from './channel';
import { importStage } from './stage-module';
import { isSameView, type Side } from './placement';

const COMM_TARGET = 'natslab.view';

/** The description of a docked view; it is saved in the workspace and restored after a reload. */
export interface Docking {
  id: string;
  path: string; // of the notebook
  view: string;
  of: string[]; // the view's filters
  attached: string; // the name of its attached NATS; "" for the lab
  side: Side;
  title: string;
}

/** What a docked view needs from the workbench. */
export interface DockServices {
  trans: TranslationBundle;
  links: KernelLinks;
  runner: CommandRunner;
  /** Execute a JupyterLab command. */
  execute(id: string, args?: Record<string, string>): void;
  /** Bring the view's tab to the front. */
  reveal(view: DockedView): void;
}

/** What a lesson's pane says until there is a lab, with a button. */
export interface Invitation extends Placeholder {
  label: string;
  run(): void;
}

type Message =
  | { op: 'stage'; esm: string; css: string }
  | { op: 'sorry'; what: string; hint: string }
  | { op: 'fresh'; tape: number; is_shared?: boolean }
  | { op: 'shared'; title: string }
  | { op: 'cue'; view: string; of: string[]; needed: boolean }
  | { op: string };

/** A widget that shows one view of its notebook's kernel over its own comm, or a placeholder. */
export class DockedView extends Widget {
  /** The notebook's context, shared by all panels that show it; null while it is not open. */
  notebook: DocumentRegistry.Context | null = null;
  /** The start time of the lab that it shows; 0 without one. */
  tape = 0;
  readonly tapeChanged = new Signal<this, void>(this);
  /** The title of the teacher's view, while a pane shows that in place of the lab. */
  sharedTitle: string | null = null;
  readonly sharedChanged = new Signal<this, void>(this);
  /** Emitted when the kernel suggests a view for a pane; it is `needed` if a cell refers to it. */
  readonly cued = new Signal<this, { view: string; of: string[]; needed: boolean }>(this);

  private detail = false; // whether the lesson asks for the detailed level
  private requested = ''; // the view and filters that the kernel was last asked for, as JSON
  private original = ''; // the cell whose unedited run it shows in place of the lab
  private switching = false; // the kernel has not replied to that yet
  private pendingReplay: number | null = null; // the event up to which the next stage replays
  private kernel: Kernel.IKernelConnection | null = null;
  private comm: Kernel.IComm | null = null;
  private stageLifetime: AbortController | null = null; // aborting it removes the current stage
  private model: CommModel | null = null;
  private esm = ''; // the stage's JavaScript, as sent by the kernel
  private failure: Placeholder | null = null; // why the kernel or the browser cannot show the view
  private host = h('div', { class: 'natslab-docked-stage' });
  private note = h('div', { class: 'natslab-docked-sorry', role: 'status' });
  private noteContent = '';
  private style = h('style');
  private _renamed = new Signal<this, void>(this);

  /** With `invite`, it is a lesson's pane: it fills its area, and shows the current target of commands. With `followsCells`, the kernel suggests a view after each cell. */
  constructor(
    readonly docking: Docking,
    private services: DockServices,
    private invite?: () => Invitation,
    private followsCells = false
  ) {
    super();
    this.addClass('natslab-docked');
    this.node.append(this.style, this.note, this.host);
    services.links.kernelsChanged.connect(this.syncKernel, this);
    window.addEventListener('pagehide', this.onPageHide);
    this.syncKernel();
  }

  /** Emitted when the notebook's path has changed. */
  get renamed(): ISignal<this, void> {
    return this._renamed;
  }

  /** Disconnect from the notebook and the kernel, notify the kernel that the view is closed, and dispose. */
  dispose(): void {
    if (!this.isDisposed) {
      this.services.links.kernelsChanged.disconnect(this.syncKernel, this);
      this.notebook?.pathChanged.disconnect(this.onPathChanged, this);
      this.notebook?.disposed.disconnect(this.dispose, this);
      window.removeEventListener('pagehide', this.onPageHide);
      const { link } = this;
      this.disconnect();
      link?.undock(this.clientId(link), this.docking.view, this.docking.of);
      super.dispose();
    }
  }

  /** Show another view, or the same one at another level. */
  switchTo({ view, of, detail }: { view: string; of: string[]; detail: boolean }): void {
    if (!isSameView(this.docking, { ...this.docking, view, of })) {
      Object.assign(this.docking, { view, of });
      this.pendingReplay = null;
      this.requestView();
    }
    if (detail !== this.detail) {
      this.detail = detail;
      this.model?.deliver({ op: 'level', detail });
    }
  }

  /** Show the unedited run of the lesson's cell with this id; with "", the lab again. */
  showOriginal(cellId: string): void {
    this.original = cellId;
    this.requestView();
  }

  /** Replay the events that led to event `n`, as soon as the view is there. */
  replay(n: number): void {
    this.pendingReplay = this.model && !this.switching ? null : n;
    if (this.pendingReplay === null) {
      this.model?.send({ op: 'replay', n });
    }
  }

  /** Return to the present. */
  endReplay(): void {
    this.pendingReplay = null;
    if (!this.comm?.isDisposed) {
      this.model?.deliver({ op: 'end-replay' });
      this.model?.send({ op: 'end-replay' });
    }
  }

  /** Leave the teacher's view for the user's own lab. */
  unfollow(): void {
    if (this.comm && !this.comm.isDisposed) {
      enableSubshell(this.comm);
      this.comm.send({ op: 'unfollow' });
    }
  }

  /** Ask the kernel for the view in `docking` if that has changed, unless its reply to an earlier request is pending or the teacher's view is shown. */
  private requestView(): void {
    const { view, of } = this.docking;
    const wanted = JSON.stringify([view, of, this.original]);
    if (wanted !== this.requested && !this.switching && this.sharedTitle === null && this.comm && !this.comm.isDisposed) {
      [this.requested, this.switching] = [wanted, true];
      enableSubshell(this.comm);
      this.comm.send({ op: 'show', view, of, original: this.original });
    }
  }

  private setTape(tape: number): void {
    if (tape !== this.tape) {
      this.tape = tape;
      this.tapeChanged.emit();
    }
  }

  private setShared(title: string | null): void {
    if (title !== this.sharedTitle) {
      this.sharedTitle = title;
      this.sharedChanged.emit();
    }
  }

  private onPageHide = (): void => this.disconnect();

  /** The link to the notebook's kernel; null if the notebook is closed or has no kernel. */
  private get link(): KernelLink | null {
    return this.notebook && this.services.links.linkFor(this.notebook);
  }

  /** Return the id by which the kernel knows this docked view; it stays the same across reloads. */
  private clientId({ pageId }: KernelLink): string {
    return `${pageId}/${this.docking.id}`;
  }

  /** Bind to the notebook once it is open, which after a reload may be later. Closing it then closes this view. */
  private bindNotebook(): void {
    const panel = this.notebook ? null : this.services.links.notebookAt(this.docking.path);
    if (panel) {
      this.notebook = panel.context;
      this.notebook.pathChanged.connect(this.onPathChanged, this);
      this.notebook.disposed.connect(this.dispose, this);
    }
  }

  /** Store the notebook's new path and emit `renamed`. */
  private onPathChanged(_: unknown, path: string): void {
    this.docking.path = path;
    this._renamed.emit();
  }

  /** Connect to the notebook's current kernel, or disconnect if none is live, and update the placeholder. */
  private syncKernel(): void {
    this.bindNotebook();
    const { link } = this;
    const kernel = link?.phase === 'live' ? link.kernel : null;
    if (kernel !== this.kernel || (kernel && !this.comm)) {
      this.disconnect();
      this.kernel = kernel;
      if (kernel && link) {
        this.connect(kernel, this.clientId(link));
      }
    }
    this.updatePlaceholder();
  }

  /** Open the view's comm to a kernel, and handle its messages and its closing. */
  private connect(kernel: Kernel.IKernelConnection, client: string): void {
    const { view, of: filters, attached } = this.docking;
    const comm = (this.comm = kernel.createComm(COMM_TARGET));
    comm.onMsg = ({ content }) => {
      if (this.comm === comm) {
        this.handleMessage(content.data as unknown as Message, comm);
      }
    };
    comm.onClose = () => {
      if (this.comm === comm) {
        this.comm = null;
        this.disconnect();
        this.updatePlaceholder();
      }
    };
    [this.requested, this.switching] = [JSON.stringify([view, filters, '']), true];
    runInBackground(openComm(comm, kernel, { view, of: filters, attached, client, pane: !!this.invite, cells: this.followsCells, shared: true }));
  }

  /** Handle a kernel message: store the stage's code, show a refusal, start a new stage, or pass it to the stage. */
  private handleMessage(message: Message, comm: Kernel.IComm): void {
    if (message.op === 'stage' && 'esm' in message) {
      this.esm = message.esm;
      this.style.textContent = message.css;
    } else if (message.op === 'sorry' && 'what' in message) {
      this.stageLifetime?.abort();
      [this.model, this.switching] = [null, false];
      this.failure = { problem: message.what, advice: message.hint };
      this.setShared(null);
      this.requestView();
      this.updatePlaceholder();
    } else if (message.op === 'cue' && 'view' in message) {
      if (message.needed && !this.isVisible) {
        this.services.reveal(this);
      }
      this.cued.emit(message);
    } else if (message.op === 'shared' && 'title' in message) {
      this.setShared(message.title);
    } else if (message.op === 'fresh') {
      [this.model, this.failure, this.switching] = [null, null, false];
      this.setShared('is_shared' in message ? (this.sharedTitle ?? '') : null);
      this.setTape('tape' in message ? message.tape : 0);
      this.requestView();
      runInBackground(this.startStage(comm));
    } else {
      if (message.op === 'look' && !this.isVisible) {
        this.services.reveal(this);
      }
      this.model?.deliver(message);
    }
  }

  /** Replace the current stage with a new one on `comm`. If that fails, show a placeholder and rethrow. */
  private async startStage(comm: Kernel.IComm): Promise<void> {
    this.stageLifetime?.abort();
    const lifetime = (this.stageLifetime = new AbortController());
    try {
      const { default: stage } = await importStage(this.esm);
      if (!lifetime.signal.aborted && this.comm === comm) {
        const { view, of: filters } = this.docking;
        this.model = new CommModel(comm, { view, of: filters, docked: true, measure: false, pane: !!this.invite, detail: this.detail });
        stage.render({ model: this.model, el: this.host, signal: lifetime.signal });
        if (this.pendingReplay !== null) {
          this.replay(this.pendingReplay);
        }
      }
    } catch (error) {
      const { trans } = this.services;
      this.failure = {
        problem: trans.__('The browser did not load the view.'),
        advice: trans.__('The Content-Security-Policy of this page may block it (script-src without blob:).')
      };
      throw error;
    } finally {
      this.updatePlaceholder();
    }
  }

  /** Remove the stage, close the comm, and clear any failure. */
  private disconnect(): void {
    const { comm, kernel } = this;
    this.stageLifetime?.abort();
    this.stageLifetime = this.model = this.comm = this.failure = this.pendingReplay = null;
    this.setTape(0);
    this.setShared(null);
    if (comm && kernel) {
      closeComm(comm, kernel);
    }
  }

  // --- the placeholder ---

  /** Show why there is no picture, with a button for the remedy if there is one; hide that while a stage exists. */
  private updatePlaceholder(): void {
    const placeholder = this.model ? null : this.currentPlaceholder();
    this.note.hidden = !placeholder;
    if (!placeholder) {
      return;
    }
    const button = this.remedyButton(placeholder);
    // Replacing the button between press and release would lose the click, and the focus.
    const content = JSON.stringify([placeholder, button?.label]);
    if (content === this.noteContent) {
      return;
    }
    this.noteContent = content;
    this.note.dataset.offer = placeholder.remedy ?? '';
    const parts: HTMLElement[] = [h('p', { class: 'natslab-docked-what' }, placeholder.problem), h('p', {}, placeholder.advice)];
    if (button) {
      const buttonEl = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, button.label);
      buttonEl.addEventListener('click', () => this.remedyButton(placeholder)?.run());
      parts.push(buttonEl);
    }
    this.note.replaceChildren(...parts);
  }

  /** Return the reason why there is no picture, and what to do about it. */
  private currentPlaceholder(): Placeholder {
    const { trans, links } = this.services;
    if (!this.notebook) {
      return {
        problem: trans.__('The notebook of this view is closed.'),
        advice: trans.__('This view shows the lab of %1.', this.docking.path),
        remedy: 'notebook'
      };
    }
    const { link } = this;
    const loading = { problem: trans.__('The view is loading.'), advice: '' };
    if (link?.isLoading) {
      return loading;
    }
    const isStarting = link ? ['connecting', 'absent', 'live'].includes(link.phase) : !this.notebook.sessionContext.isReady;
    if (this.invite && isStarting && !this.tape && !hasTarget(link?.state)) {
      return this.invite();
    }
    return (
      placeholderFor(link?.phase ?? 'no kernel', !!this.docking.attached || !!this.tape || hasTarget(link?.state), !!link && links.isBusy(link), trans) ??
      this.failure ?? loading
    );
  }

  /** Return the label and the handler of a placeholder's button, or null if it has none. */
  private remedyButton(placeholder: Placeholder | Invitation): { label: string; run: () => void } | null {
    const { trans, runner, execute } = this.services;
    const { notebook, link } = this;
    if ('run' in placeholder) {
      return placeholder;
    }
    switch (placeholder.remedy) {
      case 'notebook':
        return notebook ? null : { label: trans.__('Open the notebook'), run: () => execute('docmanager:open', { path: this.docking.path }) };
      case 'load':
        return { label: trans.__('Load natslab'), run: () => runInBackground(runner.loadExtension(notebook)) };
      case 'up':
        return { label: trans.__('Start a lab'), run: () => runInBackground(runner.run(UP, link)) };
      case 'restart': {
        const label = trans.__('Restart the kernel');
        return notebook && { label, run: () => runInBackground(notebook.sessionContext.restartKernel(), label) };
      }
      default:
        return null;
    }
  }
}
