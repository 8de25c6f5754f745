// Tells a lesson from any other notebook.

import type { NotebookPanel } from '@jupyterlab/notebook';
import { LOAD } from '../notebook/magics';
import { cueAt } from '../pane/cues';
import { isLesson, marksChapter, sourceOf } from '../panel/progress';
import { cellsOf } from '../resume/run';

/** Return whether a notebook is a learner's copy of a lesson, under any name. */
export function isCopy({ context }: NotebookPanel): boolean {
  const metadata = context.model.getMetadata('natslab') as { lesson?: unknown; originals?: unknown } | undefined;
  return !!(metadata?.lesson ?? metadata?.originals);
}

/** Return whether a notebook has a lesson's file name, and is not a chapter of the book. */
export function isNamedLesson({ context }: NotebookPanel): boolean {
  return isLesson(context.path) && !marksChapter(context.model.getMetadata('natslab'));
}

/** Return whether a notebook is a lesson, or a renamed copy of one. Other projects number their notebooks too. */
export function holdsLesson(panel: NotebookPanel): boolean {
  return (
    isCopy(panel) ||
    (isNamedLesson(panel) && cellsOf(panel).some(cell => cell.cell_type === 'code' && sourceOf(cell).includes(LOAD)))
  );
}

/** Return whether a notebook is a lesson whose pictures choose the pane's view. In any other, the last cell does. */
export function hasPictures(panel: NotebookPanel): boolean {
  return holdsLesson(panel) && cueAt(cellsOf(panel), 0) !== null;
}

/** Return whether a notebook is the user's own: a number in its name does not make it a lesson. */
export function isOrdinary(panel: NotebookPanel): boolean {
  return !isCopy(panel) && !hasPictures(panel);
}
