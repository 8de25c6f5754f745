// Brings a lesson's kernel into the state that a cell needs.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import type { ICell, INotebookContent } from '@jupyterlab/nbformat';
import { NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { followersOf } from '../lesson/roles';
import { revealCell } from '../lesson/scrolling';
import { idPrefixOf, positionOf, ranAsExpected, type Position } from '../panel/progress';
import { cellsToResume, isSolution } from './plan';

/** Return a cell without its outputs, which may be large. */
export function describeCell(cell: Cell): ICell {
  const { id, type, sharedModel, metadata } = cell.model;
  const count = cell instanceof CodeCell ? cell.model.executionCount : null;
  return { id, cell_type: type, source: sharedModel.getSource(), metadata, execution_count: count } as ICell;
}

/** Return the text of a cell's last output in one MIME type; '' if it has none. */
function lastOutput(cell: Cell, mime: string): string {
  const outputs = cell instanceof CodeCell ? cell.model.outputs : null;
  return String((outputs?.length && outputs.get(outputs.length - 1).data[mime]) || '');
}

/** Return whether a cell shows a check's card that found no lab to judge. A check never fails its cell. */
export function foundNoLab(cell: Cell): boolean {
  return lastOutput(cell, 'text/html').includes('nl-no-lab');
}

/** Return whether a cell shows a result that did not judge its prediction. */
export function isUnscored(cell: Cell): boolean {
  return lastOutput(cell, 'text/html').includes('nl-unscored');
}

/** Return whether a cell shows the card of a task that is not solved; see SIGNS in natslab/learning/tasks.py. */
export function isUnsolved(cell: Cell): boolean {
  return /^\[[ /!]\] /.test(lastOutput(cell, 'text/plain'));
}

/** Clear what the discarded kernel reported as wrong, and the outputs of the experiment at `target`, which is to run next. */
function clearStaleOutputs({ content }: NotebookPanel, cells: ICell[], target: number): void {
  const step = [target, ...followersOf(cells, target)];
  content.widgets.forEach((cell, i) => {
    if (cell instanceof CodeCell) {
      const { outputs } = cell.model;
      const hasError = Array.from({ length: outputs.length }, (_, n) => outputs.get(n).type).includes('error');
      if (step.includes(i) || !ranAsExpected(!hasError, cells[i].metadata.tags) || foundNoLab(cell) || isUnscored(cell)) {
        cell.model.clearExecution();
      }
    }
  });
}

/** Return a notebook's cells without their outputs. */
export function cellsOf({ content }: NotebookPanel): ICell[] {
  return content.widgets.map(describeCell);
}

/** Return how far the learner has come in an open lesson. */
export function positionIn(panel: NotebookPanel): Position {
  return positionOf({ cells: cellsOf(panel), metadata: panel.context.model.metadata } as INotebookContent, panel.context.path);
}

/** Return the index of the cell after the last one that the learner has run in this lesson; 0 if none has run. */
export function resumeIndex(panel: NotebookPanel): number {
  const cells = cellsOf(panel);
  const { lastRun } = positionIn(panel);
  return Math.min(cells.findIndex(({ id }) => id === lastRun) + 1, cells.length - 1);
}

/** Select a cell and scroll to it. */
export function selectCell({ content }: NotebookPanel, index: number): void {
  content.deselectAll();
  content.activeCellIndex = index;
  revealCell(content, content.widgets[content.activeCellIndex]);
}

/**
 * Clear old errors, and run the cells that the lesson needs from `target` on; then select that cell and return true.
 * With `restart`, restart the kernel first; a missing kernel is started. If a cell fails, select that one and return
 * false. Errors in the learner's own solutions are ignored.
 */
export async function runUpTo(panel: NotebookPanel, target: number, restart: boolean, onProgress: (done: number, total: number) => void): Promise<boolean> {
  const { content, sessionContext, context } = panel;
  const cells = cellsOf(panel);
  const steps = cellsToResume(cells, target, idPrefixOf(context.path)).map(i => ({ cell: cells[i], widget: content.widgets[i] }));
  const targetWidget = content.widgets[target];
  onProgress(0, steps.length);
  clearStaleOutputs(panel, cells, target);
  const kernel = sessionContext.session?.kernel;
  if (!kernel || kernel.status === 'dead') {
    sessionContext.session?.dispose(); // the server has deleted a culled kernel's session, so it cannot be changed
    await sessionContext.changeKernel({ name: context.model.defaultKernelName || undefined });
  } else if (restart) {
    await sessionContext.restartKernel();
  }
  for (const [done, { cell, widget }] of steps.entries()) {
    onProgress(done, steps.length);
    const success = await NotebookActions.runCells(content, [widget], sessionContext);
    if (panel.isDisposed) {
      return false;
    }
    if (!ranAsExpected(success, cell.metadata.tags) && !isSolution(cell)) {
      selectCell(panel, content.widgets.indexOf(widget));
      return false;
    }
  }
  selectCell(panel, content.widgets.indexOf(targetWidget));
  return true;
}
