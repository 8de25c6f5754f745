// The switch with which the pane shows the original run of an edited experiment.

import type { Cell } from '@jupyterlab/cells';
import type { TranslationBundle } from '@jupyterlab/translation';
import { Widget } from '@lumino/widgets';
import { outputsOf } from '../notebook/outputs';
import { h } from '../stage/dom';

/** Return whether a cell's output compares an edited run with its original; see natslab/course/rewind/guide.py. */
export function hasOriginalRun(cell: Cell): boolean {
  return outputsOf(cell).some(
    ({ metadata }) =>
      (metadata.natslab as { your_run?: { has_original?: unknown } } | undefined)?.your_run?.has_original === true
  );
}

/** Two buttons, Original and Your run. It is hidden while there is nothing to compare. */
export class RunSwitch extends Widget {
  private cellId = '';
  private original: HTMLElement;
  private yours: HTMLElement;

  /** `onChoice` gets the id of the cell whose original is wanted, or "" for the lab. */
  constructor(
    trans: TranslationBundle,
    private onChoice: (cellId: string) => void
  ) {
    super({ node: h('div', { class: 'natslab-pane-runs', role: 'group', 'aria-label': trans.__('Run to show') }) });
    this.original = h('button', { type: 'button' }, trans.__('Original'));
    this.yours = h('button', { type: 'button' }, trans.__('Your run'));
    this.original.addEventListener('click', () => this.choose(true));
    this.yours.addEventListener('click', () => this.choose(false));
    this.node.append(this.original, this.yours);
    this.hide();
  }

  /** Return to the learner's run, and offer the original of `cell`, if there is one. */
  offer(cell: Cell | null): void {
    this.cellId = cell?.model.id ?? '';
    this.choose(false);
    this.setHidden(!cell);
    this.parent?.toggleClass('natslab-has-runs', !!cell);
  }

  /** Show the original, or else the learner's run. */
  choose(isOriginal: boolean): void {
    this.original.setAttribute('aria-pressed', String(isOriginal));
    this.yours.setAttribute('aria-pressed', String(!isOriginal));
    this.onChoice(isOriginal ? this.cellId : '');
  }
}
