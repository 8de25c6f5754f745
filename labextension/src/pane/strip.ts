// Renders a static picture. While the pane has its lab, it shrinks to its headline; the saved output is unchanged.

import type { Cell } from '@jupyterlab/cells';
import type { IRenderMime } from '@jupyterlab/rendermime-interfaces';
import type { TranslationBundle } from '@jupyterlab/translation';
import type { ISignal } from '@lumino/signaling';
import { Panel, Widget } from '@lumino/widgets';
import { outputsOf } from '../notebook/outputs';
import { h } from '../stage/dom';
import { pictureInfo, type PictureInfo } from './picture-info';

/** What a picture needs from its notebook's pane. */
export interface StripHost {
  changed: ISignal<unknown, void>;
  /** Return the pane if it is visible and follows this notebook. */
  pane(): { tape: number; replay(picture: PictureInfo): void } | null;
}

/** The host of each notebook, by its document context. Notebook 7 has none. */
export const paneHosts = new WeakMap<object, StripHost>();

/** Return the last picture among a cell's outputs, or null. */
export function lastPictureOf(cell: Cell): PictureInfo | null {
  return outputsOf(cell).map(pictureInfo).filter(Boolean).pop() ?? null;
}

/** Wraps JupyterLab's SVG renderer, and adds the strip with Show here and Replay to natslab's pictures. */
export class PictureStrip extends Panel implements IRenderMime.IRenderer {
  private info: PictureInfo | null = null;
  private expanded = false;
  private text = h('p');
  private toggle = h('button', { type: 'button' });
  private replay = h('button', { type: 'button', class: 'natslab-strip-replay' });
  private strip = new Widget({ node: h('div', { class: 'natslab-strip' }, this.text, this.toggle, this.replay) });

  constructor(
    private image: IRenderMime.IRenderer,
    private host: StripHost,
    private trans: TranslationBundle
  ) {
    super();
    this.addWidget(this.strip);
    this.addWidget(image);
    this.replay.textContent = trans.__('\u21bb Replay');
    this.replay.addEventListener('click', () => this.info && host.pane()?.replay(this.info));
    this.toggle.addEventListener('click', () => {
      this.expanded = !this.expanded;
      this.draw();
    });
    // JupyterLab would take Enter on a button as the command to edit the cell.
    this.strip.node.addEventListener('keydown', event => event.key === 'Enter' && !event.shiftKey && event.stopPropagation());
    // A click keeps the learner's place, so that Shift+Enter goes on instead of running this cell again.
    this.strip.node.addEventListener('mousedown', event => {
      if (event.target instanceof HTMLButtonElement) {
        event.preventDefault();
        event.stopPropagation();
      }
    });
    host.changed.connect(this.draw, this);
  }

  async renderModel(model: IRenderMime.IMimeModel): Promise<void> {
    const info = (this.info = pictureInfo(model));
    this.text.replaceChildren(...(info ? [h('strong', {}, info.title), ' ', info.omitsHeadline ? '' : info.headline] : []));
    this.draw();
    await this.image.renderModel(model);
    if (info) {
      this.image.node.querySelector('img')?.setAttribute('alt', info.headline);
    }
  }

  protected onAfterAttach(): void {
    this.draw();
  }

  private draw(): void {
    const inPane = !!this.info && this.host.pane()?.tape === this.info.tape;
    this.strip.setHidden(!inPane);
    this.node.closest('.jp-OutputArea-child')?.classList.toggle('natslab-in-pane', inPane);
    this.image.setHidden(inPane && !this.expanded);
    this.toggle.textContent = this.expanded ? this.trans.__('Hide') : this.trans.__('Show here');
    this.toggle.setAttribute('aria-expanded', String(this.expanded));
  }
}
