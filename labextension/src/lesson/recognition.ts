// Tells a lesson from any other notebook.

import type { NotebookPanel } from '@jupyterlab/notebook';
import { LOAD } from '../notebook/magics';
import { isLesson, sourceOf } from '../panel/progress';
import { cellsOf } from '../resume/run';

/** Return whether a notebook is a learner's copy of a lesson, under any name. */
export function isCopy({ context }: NotebookPanel): boolean {
  const metadata = context.model.getMetadata('natslab') as { lesson?: unknown; originals?: unknown } | undefined;
  return !!(metadata?.lesson ?? metadata?.originals);
}

/** Return whether a notebook is a lesson, or a renamed copy of one. Other projects number their notebooks too. */
export function holdsLesson(panel: NotebookPanel): boolean {
  return isCopy(panel) || (isLesson(panel.context.path) && cellsOf(panel).some(cell => cell.cell_type === 'code' && sourceOf(cell).includes(LOAD)));
}
