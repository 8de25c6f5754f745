// Gives each experiment of a learner's lesson its card, and folds away the cells and outputs that the card stands for.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import type { ICell } from '@jupyterlab/nbformat';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { isCollapsed, roleOf, type Role } from '../lesson/roles';
import { keepInPlace } from '../lesson/scrolling';
import { isRunning, outputsOf } from '../notebook/outputs';
import { paneHosts } from '../pane/strip';
import { idPrefixOf } from '../panel/progress';
import { isOriginal } from '../resume/plan';
import { cellsOf } from '../resume/run';
import { createControls, type Controls, type ControlsHost } from '../what-if/controls';
import { ResultCard, type CardActions } from './card';
import { groupCells } from './groups';
import { combine, listEditedCells, readCell } from './outputs';

export const FOLDED_CLASS = 'natslab-folded';
export const HAS_CARDS_CLASS = 'natslab-has-cards';
const IN_CARD_CLASS = 'natslab-in-card';
const MACHINERY_CLASS = 'natslab-shows-machinery';

/** Keeps the cards of one notebook in step with its cells. It changes nothing that is saved. */
export class ResultCards {
  private cards = new Map<Cell, ResultCard>();
  private controls = new WeakMap<Cell, Controls | null>(); // of every cell that is being followed
  private asked = new WeakSet<Cell>(); // experiments whose questions have appeared
  private owners = new Map<unknown, unknown>(); // by a hidden cell's id, that of its card's first cell
  private frame = 0;

  constructor(
    private panel: NotebookPanel,
    private host: ControlsHost
  ) {
    panel.content.addClass(HAS_CARDS_CLASS);
    panel.content.modelContentChanged.connect(this.schedule, panel);
    paneHosts.get(panel.context)?.changed.connect(this.schedule, panel);
    panel.disposed.connect(() => this.cards.forEach(card => card.dispose()));
    this.update();
  }

  /** Whether proofs, measurements and the links to hidden code are on the page. */
  get showsMachinery(): boolean {
    return this.panel.content.hasClass(MACHINERY_CLASS);
  }

  /** Show or hide the machinery, without moving `anchor` on the screen. */
  toggleMachinery(anchor = this.panel.content.activeCell?.node): void {
    if (anchor) {
      keepInPlace(this.panel.content, anchor);
    }
    this.panel.content.toggleClass(MACHINERY_CLASS);
    this.update();
  }

  private schedule = (): void => {
    this.frame ||= requestAnimationFrame(() => {
      this.frame = 0;
      if (!this.panel.isDisposed) {
        this.update();
      }
    });
  };

  private get pane() {
    return paneHosts.get(this.panel.context)?.pane();
  }

  private update(): void {
    const { widgets } = this.panel.content;
    const cells = cellsOf(this.panel);
    const roles = cells.map(roleOf);
    widgets.filter(cell => !this.controls.has(cell)).forEach(cell => this.follow(cell));
    const groups = this.listGroups(cells).map(group =>
      group.map(i => ({ cell: widgets[i] as CodeCell, role: roles[i] }))
    );
    const grouped = new Set<Cell>(groups.flat().map(({ cell }) => cell));
    const folded = new Set<Cell>(groups.flatMap(group => this.updateGroup(group)));
    widgets.forEach((cell, i) => {
      const isEmptyReview = roles[i] === 'recall' && cell.inputHidden && !(cell as CodeCell).model.outputs.length;
      if (cell instanceof CodeCell && !grouped.has(cell)) {
        cell.outputArea.widgets.forEach(output => output.removeClass(IN_CARD_CLASS));
      }
      cell.toggleClass(FOLDED_CLASS, folded.has(cell) || isEmptyReview || !!this.controls.get(cell));
    });
    for (const cell of this.cards.keys()) {
      if (!groups.some(([first]) => first.cell === cell)) {
        this.removeCard(cell);
      }
    }
  }

  /** Return `groupCells`, without the learner's own pictures and the cells whose experiment was deleted or moved. */
  private listGroups(cells: ICell[]): number[][] {
    const prefix = idPrefixOf(this.panel.context.path);
    const belongs = (i: number, _: number, [first]: number[]): boolean => {
      if (roleOf(cells[i]) === 'code') {
        return true;
      }
      const owner = this.owners.get(cells[i].id) ?? cells[first].id;
      this.owners.set(cells[i].id, owner);
      return owner === cells[first].id && (isCollapsed(cells[i]) || isOriginal(cells, i, prefix));
    };
    return groupCells(cells)
      .map(group => group.filter(belongs))
      .filter(group => group.length);
  }

  private follow(cell: Cell): void {
    const controls = createControls(cell, this.host);
    this.controls.set(cell, controls);
    cell.toggleClass('natslab-asks', !!controls);
    if (cell instanceof CodeCell) {
      cell.model.stateChanged.connect(this.schedule, cell);
      cell.model.outputs.changed.connect(this.schedule, cell);
      runInBackground(cell.ready.then(this.schedule));
    }
  }

  /** Draw the card of an experiment and its hidden cells, and return those that have nothing else to show. */
  private updateGroup(group: { cell: CodeCell; role: Role }[]): Cell[] {
    const [{ cell: first }] = group;
    const tape = this.pane?.tape ?? 0;
    const outputs = group.flatMap(({ cell }) => outputsOf(cell));
    const members = group.map(({ cell, role }) => ({ cell, ...readCell(role, outputsOf(cell), tape, outputs) }));
    for (const { cell, parts } of members) {
      cell.outputArea.widgets.forEach((output, i) => output.toggleClass(IN_CARD_CLASS, !!parts[i]));
    }
    const hasRun = first.model.executionCount !== null;
    if (hasRun || this.host.edits.isChanged(first)) {
      this.asked.add(first); // any earlier, a question could give the prediction away
    }
    const questions = this.asked.has(first) ? this.listQuestions(first) : [];
    const hasOutcome = questions.length > 0 || members.some(({ role }) => !['code', 'measure'].includes(role));
    const causes = this.listCauses(first);
    const isUndone = listEditedCells(outputsOf(first)).some(id => !causes.some(({ model }) => model.id === id));
    const undone = {
      ...combine([]),
      notes: [this.host.trans.__('The code has changed since this run. Run it again.')]
    };
    const state = {
      result: isUndone ? undone : combine(members),
      isRunning: hasOutcome && members.some(({ cell }) => isRunning(cell)),
      questions,
      canRestore: causes.length > 0,
      savedEdits: this.host.edits.listSaved(first).length,
      showsMachinery: this.showsMachinery
    };
    const hasParts = members.some(({ parts }) => parts.some(part => part && part.kind !== 'nothing'));
    if (hasParts || state.isRunning || questions.length || state.canRestore || state.savedEdits) {
      this.ensureCard(first)?.update(state);
    } else {
      this.removeCard(first);
    }
    // A hidden cell that no experiment is going to run keeps its label.
    const isPending = !hasRun || outputs.some(({ type }) => type === 'error');
    const isCovered = (cell: CodeCell): boolean =>
      cell.model.executionCount !== null || isRunning(cell) || (cell !== first && isPending);
    return members
      .filter(({ cell, role, parts }) => role !== 'code' && parts.every(Boolean) && isCovered(cell))
      .map(({ cell }) => cell);
  }

  private listQuestions({ model }: Cell): HTMLElement[] {
    return this.panel.content.widgets.flatMap(cell => {
      const controls = this.controls.get(cell);
      return controls?.experiment === model.id ? controls.elements : [];
    });
  }

  /** Return the edited cells on which an experiment's card depends: its own, and those that have affected its run. */
  private listCauses(experiment: CodeCell): Cell[] {
    const { edits } = this.host;
    const ids = [experiment.model.id, ...listEditedCells(outputsOf(experiment))];
    return this.panel.content.widgets.filter(cell => ids.includes(cell.model.id) && edits.isChanged(cell));
  }

  private restore(experiment: CodeCell): void {
    const { edits } = this.host;
    const causes = this.listCauses(experiment);
    causes.forEach(cell => edits.replace(cell, edits.originals[cell.model.id]));
    const section = edits.listSection(experiment.model.id); // the kernel's rewind repeats the earlier ones
    this.host.run(section.find(cell => causes.includes(cell)) ?? experiment, experiment);
  }

  /** Return the card below a cell; undefined until JupyterLab has drawn the cell. */
  private ensureCard(cell: CodeCell): ResultCard | undefined {
    if (!this.cards.has(cell) && !cell.isPlaceholder()) {
      const actions: CardActions = {
        replay: picture => this.pane?.replay(picture),
        restore: () => this.restore(cell),
        bringBack: () => {
          this.host.edits.bringBack(cell);
          this.host.run(cell, cell);
        },
        toggleMachinery: () => this.toggleMachinery(card.node)
      };
      const card = new ResultCard(actions, this.panel.content.rendermime.sanitizer, this.host.trans);
      this.cards.set(cell, card);
      cell.node.append(card.node);
    }
    return this.cards.get(cell);
  }

  private removeCard(cell: Cell): void {
    const card = this.cards.get(cell);
    if (card?.node.contains(document.activeElement)) {
      cell.node.focus({ preventScroll: true });
    }
    card?.dispose();
    this.cards.delete(cell);
  }
}
