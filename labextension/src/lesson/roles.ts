// What each cell of a lesson is for, and which cells one Shift+Enter runs.

import type { ICell } from '@jupyterlab/nbformat';
import { sourceOf } from '../panel/progress';
import { isSolution } from '../resume/plan';

/** A lesson magic's subcommand; `measure` for a cell tagged `check` that has none; otherwise plain `code` or `text`. */
export type Role = 'predict' | 'answer' | 'check' | 'proves' | 'picture' | 'recall' | 'measure' | 'code' | 'text';

export const OWNER_KEY = 'follows'; // in a hidden cell's metadata `natslab`: the id of its deleted experiment

const CELL_MAGIC = /^\s*%%natslab (predict|answer|check|proves)\b/;
const EXERCISE_NAME = /^\s*%%natslab \w+\s+(?:--band[ =]\S+\s+|--\S+\s+)*([\w-]+)/;
const FOLLOWERS: Role[] = ['picture', 'measure', 'answer', 'proves', 'recall'];

/** Return what a cell is for, judging by its source and tags. */
export function roleOf(cell: ICell): Role {
  if (cell.cell_type !== 'code') {
    return 'text';
  }
  if (isSolution(cell)) {
    return 'code';
  }
  const source = sourceOf(cell);
  const lines = source.split('\n').filter(line => /^\s*[^\s#]/.test(line));
  const command = (['picture', 'recall'] as const).find(name => lines.length > 0 && lines.every(line => line.startsWith(`%natslab ${name}`)));
  const { tags } = cell.metadata;
  return (CELL_MAGIC.exec(source)?.[1] as Role | undefined) ?? command ?? (Array.isArray(tags) && tags.includes('check') ? 'measure' : 'code');
}

/** Return the index of the `answer` cell for the prediction at `index`; -1 if there is none. */
export function answerIndex(cells: ICell[], index: number): number {
  const nameOf = (cell: ICell): string | undefined => EXERCISE_NAME.exec(sourceOf(cell))?.[1];
  return cells.findIndex((cell, i) => i > index && roleOf(cell) === 'answer' && nameOf(cell) === nameOf(cells[index]));
}

/** Return whether a learner has inserted this cell above an experiment's hidden cells, which take no room. */
function isInserted(cells: ICell[], index: number): boolean {
  const hasLessonId = ({ id }: ICell): boolean => /^\d\d-/.test(String(id));
  const next = hasLessonId(cells[index]) ? undefined : cells.slice(index).find(cell => hasLessonId(cell) || isCollapsed(cell));
  return !!next && hasLessonId(next) && FOLLOWERS.includes(roleOf(next)) && cells.some(isCollapsed);
}

/** Return whether a cell is saved with its source hidden. */
export function isCollapsed({ metadata }: ICell): boolean {
  return !!(metadata.jupyter as { source_hidden?: boolean } | undefined)?.source_hidden;
}

/** Return whether the experiment to which a hidden cell belongs has been deleted; see orphans.ts. */
export function isOrphan(cells: ICell[], index: number): boolean {
  const owner = (cells[index].metadata.natslab as { [OWNER_KEY]?: unknown } | undefined)?.[OWNER_KEY];
  return owner !== undefined && !cells.some(({ id, cell_type }) => id === owner && cell_type === 'code');
}

/**
 * Return the indexes of the cells that run together with the cell at `start`: the pictures, results and proofs up to the
 * next heading, prediction, task, other code or deleted experiment. A task's check runs only with its solution.
 */
export function followersOf(cells: ICell[], start: number): number[] {
  const followers: number[] = [];
  if (['text', 'predict'].includes(roleOf(cells[start])) || isInserted(cells, start)) {
    return followers;
  }
  let isInTask = isSolution(cells[start]);
  for (let i = start + 1; i < cells.length; i++) {
    const role = roleOf(cells[i]);
    if (isInserted(cells, i)) {
      continue;
    }
    if (isOrphan(cells, i) && !isOrphan(cells, start)) {
      break;
    }
    if (FOLLOWERS.includes(role) || (role === 'check' && isInTask)) {
      followers.push(i);
      isInTask &&= role !== 'check';
    } else if (role !== 'text' || /^#+ /m.test(sourceOf(cells[i]))) {
      break;
    }
  }
  return followers;
}

/** Return the index of the experiment that the cell at `index` runs together with; `index` itself if there is none. */
export function experimentIndex(cells: ICell[], index: number): number {
  const start = cells.slice(0, index + 1).map((cell, i) => roleOf(cell) === 'code' && !isInserted(cells, i)).lastIndexOf(true);
  return start >= 0 && followersOf(cells, start).includes(index) ? start : index;
}
