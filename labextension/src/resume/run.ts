// Brings a lesson's kernel into the state that a cell needs.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import type { ICell, INotebookContent } from '@jupyterlab/nbformat';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { experimentIndex, followersOf } from '../lesson/roles';
import { revealCell } from '../lesson/scrolling';
import { idPrefixOf, positionOf, ranAsExpected, sourceOf, type Position } from '../panel/progress';
import { waitForReply } from '../replies';
import { isOriginal, isSolution } from './plan';

/** Python that loads natslab, without the message that `%load_ext` prints if it is loaded already. */
export const LOAD_ONCE = 'get_ipython().extension_manager.load_extension("natslab")';

/** The content of a message that may be a note of the kernel. */
interface NoteContent {
  data?: Record<string, unknown>;
  metadata?: { natslab?: { edited_cells?: string[] } };
}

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

/** Clear what the abandoned run reported as wrong, and the outputs of the experiment at `target`, which is to run next. */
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

/**
 * Return the index of the cell after the last one that the learner has run in this lesson; 0 if none has run. Selecting
 * a hidden cell would unfold it, so what-if questions are skipped, and a result stands for its experiment.
 */
export function resumeIndex(panel: NotebookPanel): number {
  const cells = cellsOf(panel);
  const { lastRun } = positionIn(panel);
  const last = cells.findIndex(({ id }) => id === lastRun);
  const next = cells.findIndex(({ metadata }, i) => i > last && !(metadata.natslab as { what_if?: unknown } | undefined)?.what_if);
  return experimentIndex(cells, next < 0 ? last : next);
}

/** Select a cell and scroll to it. */
export function selectCell({ content }: NotebookPanel, index: number): void {
  content.deselectAll();
  content.activeCellIndex = index;
  revealCell(content, content.widgets[content.activeCellIndex]);
}

/**
 * Clear old errors, and let the kernel rewind the lab to the cell at `target`; then select that cell. A missing kernel
 * is started. `onProgress` gets the kernel's notes. Throws an Error with the kernel's reason if that fails.
 */
export async function rewindTo(panel: NotebookPanel, target: number, onProgress: (text: string) => void): Promise<void> {
  const { content, sessionContext, context } = panel;
  const cells = cellsOf(panel);
  const targetWidget = content.widgets[target];
  // The kernel knows the lesson from its file, which may lack the learner's latest cells and solutions.
  const next = cells.find((cell, i) => i >= target && cell.cell_type === 'code' && isOriginal(cells, i, idPrefixOf(context.path)));
  const solutions = Object.fromEntries(cells.filter(isSolution).map(cell => [cell.id, sourceOf(cell)]));
  clearStaleOutputs(panel, cells, target);
  if ([undefined, 'dead'].includes(sessionContext.session?.kernel?.status)) {
    sessionContext.session?.dispose(); // the server has deleted a culled kernel's session, so it cannot be changed
    await sessionContext.changeKernel({ name: context.model.defaultKernelName || undefined });
  }
  const request = JSON.stringify(JSON.stringify([next?.id ?? '', solutions]));
  const code = `${LOAD_ONCE}\nawait __import__("natslab.magics.register", fromlist=["resume"]).resume(*__import__("json").loads(${request}))`;
  const kernel = sessionContext.session?.kernel;
  const future = kernel?.requestExecute({ code, store_history: false });
  let unrunEdit: string | undefined;
  if (future) {
    future.onIOPub = message => {
      const { data, metadata } = message.content as NoteContent;
      const text = data?.['text/plain'];
      unrunEdit ??= metadata?.natslab?.edited_cells?.[0];
      if (typeof text === 'string') {
        onProgress(text);
      }
    };
  }
  const reply = kernel && future && (await waitForReply(kernel, future)).content;
  if (reply?.status !== 'ok') {
    const index = content.widgets.findIndex(({ model }) => model.id === unrunEdit);
    if (index >= 0) {
      selectCell(panel, index); // there it can be run or restored
    }
    throw new Error(reply && 'evalue' in reply ? reply.evalue : 'The kernel is not available.');
  }
  if (!panel.isDisposed) {
    selectCell(panel, content.widgets.indexOf(targetWidget));
  }
}
