// One view beside its notebook: it follows the notebook's kernel, and says why when there is no picture.

import type { DocumentRegistry } from '@jupyterlab/docregistry';
import type { Kernel } from '@jupyterlab/services';
import type { TranslationBundle } from '@jupyterlab/translation';
import { Signal, type ISignal } from '@lumino/signaling';
import { Widget } from '@lumino/widgets';
import { attempt } from '../attempt';
import { forget, open } from '../compat';
import { h } from '../stage/dom';
import type { Acts } from '../panel/acts';
import { UP } from '../panel/lines';
import type { KernelLink } from '../panel/link';
import type { Links } from '../panel/links';
import { has } from '../panel/wire';
import { why, type Sorry } from '../panel/words';
import { Channel } from './channel';
import { stageModule } from './module';
import type { Side } from './places';

const TARGET = 'natslab.view';

/** What is kept over a reload of the page. */
export interface Docking {
  id: string;
  path: string; // of the notebook
  view: string;
  of: string[];
  attached: string; // the name of its NATS; "" for the lab
  side: Side;
  title: string;
}

export interface Surroundings {
  trans: TranslationBundle;
  links: Links;
  acts: Acts;
  command(id: string, args?: Record<string, string>): void;
  /** Bring it before the tabs that hide it. */
  reveal(view: DockedView): void;
}

type Message =
  | { op: 'stage'; esm: string; css: string }
  | { op: 'sorry'; what: string; hint: string }
  | { op: 'fresh' }
  | { op: string };

export class DockedView extends Widget {
  /** The notebook, however many places show it; null while it is not open. */
  notebook: DocumentRegistry.Context | null = null;

  private kernel: Kernel.IKernelConnection | null = null;
  private comm: Kernel.IComm | null = null;
  private stage: AbortController | null = null; // ends the stage that is shown
  private channel: Channel | null = null;
  private esm = '';
  private refused: Sorry | null = null; // by the kernel, or the browser
  private host = h('div', { class: 'natslab-docked-stage' });
  private note = h('div', { class: 'natslab-docked-sorry', role: 'status' });
  private noteContent = '';
  private style = h('style');
  private _renamed = new Signal<this, void>(this);

  constructor(
    readonly docking: Docking,
    private around: Surroundings
  ) {
    super();
    this.addClass('natslab-docked');
    this.node.append(this.style, this.note, this.host);
    around.links.kernelsChanged.connect(this.follow, this);
    window.addEventListener('pagehide', this.onLeaving);
    this.follow();
  }

  /** Its notebook has another path. */
  get renamed(): ISignal<this, void> {
    return this._renamed;
  }

  dispose(): void {
    if (!this.isDisposed) {
      this.around.links.kernelsChanged.disconnect(this.follow, this);
      this.notebook?.pathChanged.disconnect(this.onPath, this);
      this.notebook?.disposed.disconnect(this.dispose, this);
      window.removeEventListener('pagehide', this.onLeaving);
      const { link } = this;
      this.leave();
      link?.undock(this.client(link), this.docking.view, this.docking.of);
      super.dispose();
    }
  }

  private onLeaving = (): void => this.leave();

  private get link(): KernelLink | null {
    return this.notebook && this.around.links.of(this.notebook);
  }

  /** This place, as the kernel knows it: the same after a reload of the page. */
  private client({ name }: KernelLink): string {
    return `${name}/${this.docking.id}`;
  }

  /** A notebook takes its views along when it goes; after a reload it may come after them. */
  private find(): void {
    const found = this.notebook ? null : this.around.links.at(this.docking.path);
    if (found) {
      this.notebook = found.context;
      this.notebook.pathChanged.connect(this.onPath, this);
      this.notebook.disposed.connect(this.dispose, this);
    }
  }

  private onPath(_: unknown, path: string): void {
    this.docking.path = path;
    this._renamed.emit();
  }

  /** Be where the notebook's kernel is. */
  private follow(): void {
    this.find();
    const { link } = this;
    const kernel = link?.phase === 'live' ? link.kernel : null;
    if (kernel !== this.kernel || (kernel && !this.comm)) {
      this.leave();
      this.kernel = kernel;
      if (kernel && link) {
        this.open(kernel, this.client(link));
      }
    }
    this.explain();
  }

  private open(kernel: Kernel.IKernelConnection, client: string): void {
    const { view, of, attached } = this.docking;
    const comm = (this.comm = kernel.createComm(TARGET));
    comm.onMsg = ({ content }) => {
      if (this.comm === comm) {
        this.hear(content.data as unknown as Message, comm);
      }
    };
    comm.onClose = () => {
      if (this.comm === comm) {
        this.comm = null;
        this.leave();
        this.explain();
      }
    };
    attempt(open(comm, kernel, { view, of, attached, client }));
  }

  private hear(message: Message, comm: Kernel.IComm): void {
    if (message.op === 'stage' && 'esm' in message) {
      this.esm = message.esm;
      this.style.textContent = message.css;
    } else if (message.op === 'sorry' && 'what' in message) {
      this.refused = { what: message.what, next: message.hint };
      this.explain();
    } else if (message.op === 'fresh') {
      this.refused = null;
      attempt(this.draw(comm));
    } else {
      if (message.op === 'look' && !this.isVisible) {
        this.around.reveal(this);
      }
      this.channel?.take(message);
    }
  }

  /** A new stage; the one of the lab before is gone. */
  private async draw(comm: Kernel.IComm): Promise<void> {
    this.stage?.abort();
    const end = (this.stage = new AbortController());
    try {
      const { default: stage } = await stageModule(this.esm);
      if (!end.signal.aborted && this.comm === comm) {
        const { view, of } = this.docking;
        this.channel = new Channel(comm, { view, of, docked: true, measure: false });
        stage.render({ model: this.channel, el: this.host, signal: end.signal });
      }
    } catch (error) {
      const { trans } = this.around;
      this.refused = {
        what: trans.__('The browser does not run the picture.'),
        next: trans.__('A rule of this page may forbid it (Content-Security-Policy: script-src without blob:).')
      };
      throw error;
    } finally {
      this.explain();
    }
  }

  private leave(): void {
    const { comm, kernel } = this;
    this.stage?.abort();
    this.stage = this.channel = this.comm = this.refused = null;
    if (comm && kernel) {
      forget(comm, kernel);
    }
  }

  // --- why there is no picture ---

  private explain(): void {
    const sorry = this.channel ? null : this.sorry();
    this.note.hidden = !sorry;
    if (!sorry) {
      return;
    }
    const offer = this.offer(sorry);
    // Replacing the button between press and release would lose the click, and the focus.
    const content = JSON.stringify([sorry, offer?.label]);
    if (content === this.noteContent) {
      return;
    }
    this.noteContent = content;
    this.note.dataset.offer = sorry.offer ?? '';
    const parts: HTMLElement[] = [h('p', { class: 'natslab-docked-what' }, sorry.what), h('p', {}, sorry.next)];
    if (offer) {
      const button = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, offer.label);
      button.addEventListener('click', () => this.offer(sorry)?.does());
      parts.push(button);
    }
    this.note.replaceChildren(...parts);
  }

  private sorry(): Sorry {
    const { trans, links } = this.around;
    if (!this.notebook) {
      return {
        what: trans.__('Its notebook is closed.'),
        next: trans.__('This view shows the lab of %1.', this.docking.path),
        offer: 'notebook'
      };
    }
    const { link } = this;
    return (
      why(link?.phase ?? 'no kernel', !!this.docking.attached || has(link?.state), !!link && links.runs(link), trans) ??
      this.refused ?? { what: trans.__('The picture is on its way.'), next: '' }
    );
  }

  private offer(sorry: Sorry): { label: string; does: () => void } | null {
    const { trans, acts, command } = this.around;
    const { notebook, link } = this;
    switch (sorry.offer) {
      case 'notebook':
        return notebook ? null : { label: trans.__('Open it'), does: () => command('docmanager:open', { path: this.docking.path }) };
      case 'load':
        return { label: trans.__('Load natslab'), does: () => attempt(acts.load(notebook)) };
      case 'up':
        return { label: trans.__('Start a lab'), does: () => attempt(acts.run(UP, link)) };
      case 'restart': {
        const label = trans.__('Restart the kernel');
        return notebook && { label, does: () => attempt(notebook.sessionContext.restartKernel(), label) };
      }
      default:
        return null;
    }
  }
}
