// Adds the code on a lesson's page to each execute request, so that a rewind follows the page even if it is not saved.

import type { NotebookPanel } from '@jupyterlab/notebook';
import type { JSONObject } from '@lumino/coreutils';
import { holdsLesson } from '../lesson/recognition';
import { codeOf } from '../lesson/title';
import { addToRequests } from '../notebook/requests';

const PAGE_KEY = 'natslab_page'; // see natslab/course/lessons/lesson_page.py

/** Return, by id, the code of the cells that differ from their originals; of all if the notebook stores none. */
function listChangedCells({ context: { model } }: NotebookPanel): Record<string, string> {
  const originals = (model.getMetadata('natslab') as { originals?: Record<string, unknown> } | undefined)?.originals;
  const cells = [...model.cells].filter(({ type }) => type === 'code').map(cell => [cell.id, codeOf({ model: cell })]);
  return Object.fromEntries(cells.filter(([id, code]) => (originals ? (originals[id] ?? code) !== code : true)));
}

/** Report a lesson's page to its present and future kernels. */
export function reportPage(panel: NotebookPanel): void {
  addToRequests(panel, (): JSONObject => (holdsLesson(panel) ? { [PAGE_KEY]: listChangedCells(panel) } : {}));
}
