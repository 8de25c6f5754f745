// Shift+Enter in a lesson: runs an experiment with its picture, result and proofs, and selects what to read next.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import { NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { isRunning, outputsOf } from '../notebook/outputs';
import { idPrefixOf, ranAsExpected } from '../panel/progress';
import { FOLDED_CLASS, HAS_CARDS_CLASS } from '../result/cards';
import { RESULT_ROLES } from '../result/groups';
import { readExplainedFailure } from '../result/outputs';
import { isOriginal, isSolution } from '../resume/plan';
import { cellsOf, describeCell } from '../resume/run';
import { markOrphans } from './orphans';
import type { Prediction } from './prediction';
import { answerIndex, experimentIndex, followersOf, isOrphan, roleOf } from './roles';
import type { RunMonitor } from './run-monitor';
import { revealOutcome, revealStep } from './scrolling';
import { REPLACED_CLASS } from './translation';

/**
 * Run a cell without disturbing the reader, and return whether it ran as expected.
 *
 * `runCells` leaves edit mode, scrolls to the active cell and then takes the focus, with no option to prevent it. The
 * learner may be typing in another cell by now, so the two members that it uses are shadowed during the call.
 */
async function runQuietly({ content, sessionContext }: NotebookPanel, cell: Cell): Promise<boolean> {
  const { mode } = content;
  const tags: unknown = cell.model.getMetadata('tags');
  let success: Promise<boolean>;
  Object.defineProperties(content, {
    mode: { configurable: true, get: () => mode, set: () => undefined },
    scrollToItem: { configurable: true, value: () => new Promise(() => undefined) }
  });
  try {
    success = NotebookActions.runCells(content, [cell], sessionContext);
  } finally {
    Reflect.deleteProperty(content, 'mode');
    Reflect.deleteProperty(content, 'scrollToItem');
  }
  return ranAsExpected(await success, tags);
}

/** Clear a hidden cell whose experiment runs again, because its output would pass for the result of that run. */
function clearEarlierResult(cell: Cell): void {
  if (cell instanceof CodeCell && !cell.isDisposed && !isRunning(cell) && RESULT_ROLES.includes(roleOf(describeCell(cell)))) {
    cell.model.clearExecution();
  }
}

const isDue = (cell: Cell): boolean => cell instanceof CodeCell && cell.model.executionCount === null;

/** Cells that are sent to the kernel at once. A cell is left out if `isNeeded` returns false when their turn comes. */
interface Batch {
  cells: Cell[];
  isNeeded?: (cell: Cell) => boolean;
  isSuperseded?: boolean;
  predatesOutage?: boolean;
}

/**
 * Runs the cells of one lesson. An experiment's hidden cells wait for its reply, because a kernel discards only the
 * requests that it has received before an error.
 */
export class Stepper {
  readonly predictions = new WeakMap<Cell, Prediction>();
  private queue: Batch[] = []; // the first is running
  private followers: Cell[] = []; // of the latest experiment; the selection skips them
  private selected: Cell | null = null; // by the latest step

  constructor(
    private panel: NotebookPanel,
    private monitor: RunMonitor
  ) {
    markOrphans(panel);
    panel.sessionContext.connectionStatusChanged.connect((_, status) => {
      if (status !== 'connected') {
        this.queue.forEach(entry => (entry.predatesOutage = true));
      }
    }, panel);
  }

  /** Run `cell` with the cells that belong to it, and select the next cell that needs the learner. */
  step(cell: Cell): void {
    const { content } = this.panel;
    const { widgets } = content;
    const cells = cellsOf(this.panel);
    const start = widgets.indexOf(cell);
    const role = roleOf(cells[start]);
    content.mode = 'command';
    if (role === 'text') {
      runInBackground(runQuietly(this.panel, cell));
    } else {
      this.enqueueStep(start);
    }
    this.selectNext(cell);
  }

  /** From now on, also run an experiment's hidden cells after Ctrl+Enter or the toolbar's button, or it would get no card. */
  completeOtherRuns(): void {
    const { panel } = this;
    const { content } = panel;
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      if (notebook === content && roleOf(describeCell(cell)) === 'code') {
        this.listFollowers(cell).forEach(clearEarlierResult);
        for (const asked of this.listPredictions(cell)) {
          const prediction = this.predictions.get(asked);
          if (prediction?.guess.length && !prediction.isJudged && !isRunning(asked) && !prediction.sendGuess()) {
            runInBackground(runQuietly(panel, asked)); // JupyterLab has not sent the experiment yet
          }
        }
      }
    }, panel);
    NotebookActions.executed.connect((_, { notebook, cell, success }) => {
      if (notebook !== content || cell.isDisposed || this.queue.length || isDue(cell) || !ranAsExpected(success, cell.model.getMetadata('tags'))) {
        return;
      }
      const experiment = content.widgets[experimentIndex(cellsOf(panel), content.widgets.indexOf(cell))];
      const missing = this.listFollowers(cell).filter(isDue);
      if (missing.length && !isDue(experiment) && !isSolution(describeCell(experiment)) && !content.widgets.some(other => other !== cell && isRunning(other))) {
        this.followers = this.listFollowers(experiment);
        this.enqueue(missing);
        if (content.mode === 'command' && this.followers.some(follower => follower === content.activeCell)) {
          this.selectNext(experiment);
        }
      }
    }, panel);
  }

  /** Return the predictions above an experiment whose results are below it. */
  private listPredictions(experiment: Cell): Cell[] {
    const { widgets } = this.panel.content;
    const [cells, start] = [cellsOf(this.panel), widgets.indexOf(experiment)];
    return roleOf(cells[start]) === 'code' ? widgets.filter((cell, i) => i < start && this.predictions.has(cell) && answerIndex(cells, i) > start) : [];
  }

  private listFollowers(cell: Cell): Cell[] {
    const { widgets } = this.panel.content;
    return followersOf(cellsOf(this.panel), widgets.indexOf(cell)).map(i => widgets[i]);
  }

  private get hasCards(): boolean {
    return this.panel.content.hasClass(HAS_CARDS_CLASS);
  }

  /** Return the cell that shows the error of `cell`: its experiment, if the error is on the card. */
  private locateError(cell: Cell): Cell {
    const { widgets } = this.panel.content;
    const experiment = widgets[experimentIndex(cellsOf(this.panel), widgets.indexOf(cell))];
    const group = this.listFollowers(experiment).flatMap(outputsOf);
    return this.hasCards && outputsOf(cell).some(output => readExplainedFailure(output, group)) ? experiment : cell;
  }

  /** Select the first cell below `cell` that needs the learner. */
  private selectNext(cell: Cell): void {
    const { widgets } = this.panel.content;
    const cells = cellsOf(this.panel);
    const isDone = (later: Cell): boolean => isOrphan(cells, widgets.indexOf(later)) || this.followers.includes(later) || later.hasClass(REPLACED_CLASS) || (later.hasClass(FOLDED_CLASS) && !isDue(later) && !later.node.querySelector('.natslab-result-card'));
    const last = this.hasCards ? cell : widgets[widgets.length - 1]; // selecting a folded cell would unfold it
    this.select(cell, widgets.slice(widgets.indexOf(cell) + 1).find(later => !isDone(later)) ?? last);
  }

  /** Run the experiments from `first` to `last` after a button has changed them, and show the last. The selection stays. */
  repeat(first: Cell, last: Cell): void {
    const { content } = this.panel;
    const cells = cellsOf(this.panel);
    const prefix = idPrefixOf(this.panel.context.path);
    this.queue.splice(1); // a stepper may be pressed faster than its experiment runs
    this.queue.forEach(running => (running.isSuperseded = true));
    this.selected = null;
    for (let i = content.widgets.indexOf(first); i <= content.widgets.indexOf(last); i++) {
      if (roleOf(cells[i]) === 'code' && !isSolution(cells[i]) && isOriginal(cells, i, prefix)) {
        this.enqueueStep(i);
      }
    }
    revealOutcome(content, last);
  }

  /** Enqueue the cell at `start` with the cells that belong to it. */
  private enqueueStep(start: number): void {
    const { widgets } = this.panel.content;
    // The result needs its prediction in the kernel, even if the learner has skipped that.
    const asked = this.listPredictions(widgets[start]);
    this.followers = this.listFollowers(widgets[start]);
    this.enqueue([...asked, widgets[start]], cell => !asked.includes(cell) || !this.predictions.get(cell)?.sendGuess());
    this.enqueue(this.followers);
  }

  /** Pass the guess of a `predict` cell to the kernel, so that a class sees the vote; this runs the cell if necessary. */
  submitGuess(cell: Cell): void {
    const prediction = this.predictions.get(cell);
    if (prediction && !prediction.sendGuess()) {
      this.enqueue([cell], () => !prediction.isJudged && !prediction.sendGuess());
    }
  }

  /** Select `next`, keeping the output of `current` on screen. */
  private select(current: Cell, next: Cell): void {
    const { content } = this.panel;
    const hasFocus = content.node.contains(document.activeElement);
    content.deselectAll();
    content.activeCellIndex = content.widgets.indexOf(next);
    this.selected = next;
    if (hasFocus) {
      next.node.focus({ preventScroll: true });
      runInBackground(NotebookActions.focusActiveCell(content, { waitUntilReady: true, preventScroll: true }));
    }
    revealStep(content, current, next);
  }

  private enqueue(cells: Cell[], isNeeded?: Batch['isNeeded']): void {
    if (this.queue.push({ cells, isNeeded }) === 1) {
      runInBackground(this.runQueue());
    }
  }

  /**
   * Run the waiting cells in order. An error discards the rest, unless a button has asked for them since. A lost run
   * discards only those that were waiting when the connection broke.
   */
  private async runQueue(): Promise<void> {
    try {
      while (this.queue.length) {
        const [entry] = this.queue;
        const cells = entry.cells.filter(cell => !cell.isDisposed && (entry.isNeeded?.(cell) ?? true));
        const successes = await Promise.all(cells.map(cell => runQuietly(this.panel, cell)));
        const failed = cells.find((cell, i) => !successes[i] || this.monitor.isLost(cell));
        this.queue.shift();
        if (failed && !entry.isSuperseded) {
          this.queue.forEach(waiting => waiting.cells.forEach(clearEarlierResult));
          this.queue = this.monitor.isLost(failed) ? this.queue.filter(waiting => !waiting.predatesOutage) : [];
          if (!this.queue.length) {
            this.stopAt(failed);
          }
        }
      }
    } finally {
      this.queue = [];
    }
  }

  /** Select a cell that has failed, unless the learner has moved. After a solution, select its check, which has hints. */
  private stopAt(cell: Cell): void {
    const { content } = this.panel;
    this.followers = [];
    if (!cell.isDisposed && content.activeCell === this.selected && content.mode === 'command') {
      const below = content.widgets[content.widgets.indexOf(cell) + 1];
      const shown = this.locateError(cell);
      this.select(shown, below && isSolution(describeCell(cell)) && !this.monitor.isLost(cell) ? below : shown);
    }
  }
}
