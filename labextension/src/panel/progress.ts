// A lesson's progress: how many of its code cells have run successfully, according to the notebook's metadata.

import type { ICell, INotebookContent } from '@jupyterlab/nbformat';
import { removeTitle } from '../lesson/title';

export interface Progress {
  done: number;
  total: number;
}

/** How far a learner has come in a lesson. */
export interface Position {
  /** The id of the last of the lesson's own cells that has run; '' if none has. */
  lastRun: string;
  /** Whether that is its last code cell, and at least half of all have run. */
  reachedEnd: boolean;
  /** Whether the end was reached with an earlier release, which counted that as finished whatever the tasks. */
  finishedEarlier: boolean;
}

type Notebook = Pick<INotebookContent, 'cells' | 'metadata'>;

/** Return the text of a cell, which a file may store as one string or as a list of lines, without its title. */
export function sourceOf({ source }: Pick<ICell, 'source'>): string {
  return removeTitle(Array.isArray(source) ? source.join('') : source);
}

/** Return whether a path names a lesson: a notebook whose file name starts with two digits and a hyphen. */
export function isLesson(path: string): boolean {
  return /(^|\/)\d\d-[\w-]+\.ipynb$/.test(path);
}

/** Return whether a notebook's metadata `natslab` marks it as a chapter of the book, which runs like any notebook. */
export function marksChapter(metadata: unknown): boolean {
  return !!(metadata as { book?: unknown } | undefined)?.book;
}

/** Return a lesson's first heading or, without one, the words of its file name: "Key value" for "19-key-value.ipynb". */
export function lessonTitle(name: string, cells: ICell[] = []): string {
  const markdown = cells.filter(({ cell_type }) => cell_type === 'markdown').map(sourceOf);
  const text = name.slice(3).replace(/\.ipynb$/, '').replace(/-/g, ' ');
  return /^#{1,2} +(\S.*)$/m.exec(markdown.join('\n'))?.[1].trim() ?? text.charAt(0).toUpperCase() + text.slice(1);
}

/** Return the folder of a path with its trailing slash; '' at the root. */
export function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/') + 1);
}

/** Return the prefix of the ids of a lesson's original cells: its number and a hyphen. */
export function idPrefixOf(path: string): string {
  return `${path.slice(folderOf(path).length).slice(0, 2)}-`;
}

/** Return whether a cell succeeded, or is tagged `raises-exception` and so is meant to fail. */
export function ranAsExpected(success: boolean, tags: unknown): boolean {
  return success || (Array.isArray(tags) && tags.includes('raises-exception'));
}

/** Return how many of a lesson's original code cells have run, and how many there are. */
export function progressOf(notebook: Notebook, path: string): Progress {
  const { ids, ran } = originalCells(notebook, path);
  return { done: ran.length, total: ids.length };
}

/** Return how far the learner has come in a lesson. */
export function positionOf(notebook: Notebook, path: string): Position {
  const { ids, ran } = originalCells(notebook, path);
  const lastRun = ran[ran.length - 1] ?? '';
  const reachedEnd = lastRun === ids[ids.length - 1] && 2 * ran.length >= ids.length;
  // This key is written together with `ran`, so without it, those runs are from an earlier release.
  const recorded = (notebook.metadata as { natslab?: { finished_earlier?: unknown } }).natslab?.finished_earlier;
  return { lastRun, reachedEnd, finishedEarlier: typeof recorded === 'boolean' ? recorded : reachedEnd };
}

/**
 * Return whether a lesson is finished: all its tasks are solved. A learner who has reached the end may have left out
 * optional tasks, but not every task.
 */
export function isFinished({ reachedEnd, finishedEarlier }: Position, tasks: { solved: boolean; optional: boolean }[]): boolean {
  if (finishedEarlier || tasks.length === 0) {
    return finishedEarlier || reachedEnd;
  }
  return tasks.some(({ solved }) => solved) && tasks.every(({ solved, optional }) => solved || (optional && reachedEnd));
}

/**
 * Return the ids of a lesson's original code cells, and of those that have run, in order. They start with the lesson's
 * number; cells that the learner adds get ids from Jupyter, and do not count.
 */
function originalCells(notebook: Notebook, path: string): { ids: string[]; ran: string[] } {
  const idPrefix = idPrefixOf(path);
  const ids = notebook.cells
    .filter(({ cell_type, id }) => cell_type === 'code' && String(id).startsWith(idPrefix))
    .map(cell => String(cell.id));
  const recorded = (notebook.metadata as { natslab?: { ran?: unknown } }).natslab?.ran;
  const ran = new Set(Array.isArray(recorded) ? recorded : []);
  return { ids, ran: ids.filter(id => ran.has(id)) };
}
