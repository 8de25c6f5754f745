// A lesson's progress: how many of its code cells have run successfully, according to the notebook's metadata.

import type { INotebookContent } from '@jupyterlab/nbformat';

export interface Progress {
  done: number;
  total: number;
}

/** Return whether a path names a lesson: a notebook whose file name starts with two digits and a hyphen. */
export function isLesson(path: string): boolean {
  return /(^|\/)\d\d-[\w-]+\.ipynb$/.test(path);
}

/** Return the title for a lesson's file name: "01-publish-subscribe.ipynb" gives "01 Publish subscribe". */
export function lessonTitle(name: string): string {
  const [number, ...nameParts] = name.replace(/\.ipynb$/, '').split('-');
  const text = nameParts.join(' ');
  return `${number} ${text.charAt(0).toUpperCase()}${text.slice(1)}`;
}

/** Return the folder of a path with its trailing slash; '' at the root. */
export function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/') + 1);
}

/** Return whether a cell succeeded, or is tagged `raises-exception` and so is meant to fail. */
export function ranAsExpected(success: boolean, tags: unknown): boolean {
  return success || (Array.isArray(tags) && tags.includes('raises-exception'));
}

/**
 * Return how many of a lesson's original code cells have run, and how many there are. Their ids start with the lesson's
 * number; cells that the learner adds get ids from Jupyter, and do not count.
 */
export function progressOf(notebook: Pick<INotebookContent, 'cells' | 'metadata'>, path: string): Progress {
  const idPrefix = `${path.slice(folderOf(path).length).slice(0, 2)}-`;
  const ids = notebook.cells
    .filter(({ cell_type, id }) => cell_type === 'code' && String(id).startsWith(idPrefix))
    .map(cell => cell.id);
  const recorded = (notebook.metadata as { natslab?: { ran?: unknown } }).natslab?.ran;
  const ran = new Set(Array.isArray(recorded) ? recorded : []);
  return { done: ids.filter(id => ran.has(id)).length, total: ids.length };
}
