// Brings a lesson's kernel into the state that a cell needs.

import type { Cell } from '@jupyterlab/cells';
import type { ICell, INotebookContent } from '@jupyterlab/nbformat';
import { NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { revealCell } from '../lesson/scrolling';
import { idPrefixOf, positionOf, ranAsExpected, type Position } from '../panel/progress';
import { isSolution, neededCells } from './plan';

/** Return a cell without its outputs, which may be large. */
export function describeCell({ model }: Cell): ICell {
  return { id: model.id, cell_type: model.type, source: model.sharedModel.getSource(), metadata: model.metadata } as ICell;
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
 * Run the cells that the cell at `target` needs, then select it and return true. With `restart`, restart the kernel
 * first; a missing kernel is started. If a cell fails, select that one and return false. Errors in the learner's own
 * solutions are ignored.
 */
export async function runUpTo(panel: NotebookPanel, target: number, restart: boolean, onProgress: (done: number, total: number) => void): Promise<boolean> {
  const { content, sessionContext, context } = panel;
  const cells = cellsOf(panel);
  const steps = neededCells(cells, target, idPrefixOf(context.path)).map(i => ({ cell: cells[i], widget: content.widgets[i] }));
  const targetWidget = content.widgets[target];
  onProgress(0, steps.length);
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
