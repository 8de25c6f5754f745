// Decides which cells of a lesson a new kernel has to run before a given cell can run.

import type { ICell } from '@jupyterlab/nbformat';
import { sourceOf } from '../panel/progress';

const EXERCISE = /^\s*%%natslab (predict|answer|check)\s+(?:--\S+\s+)*([\w-]+)/;
const NOT_REPEATED = /^%natslab (recall|class|lesson|challenge|explore)\b/m; // these act outside the lab
const LAB_COMMAND = /^(?:\w+ = )?%%?natslab (up|super|leaf|down)\b/gm;
const ONLY_STOPS = /^\s*(%natslab down( -q)?)?\s*$/;
const FENCED = /^(```|~~~)[\s\S]*?^\1/gm;

/** Return whether a cell has a heading of level 1 or 2, which begins a section. */
export function beginsSection(cell: ICell): boolean {
  return cell.cell_type === 'markdown' && /^#{1,2} +\S/m.test(sourceOf(cell).replace(FENCED, ''));
}

/** Return whether a cell has a heading of any level. */
export function hasHeading(cell: ICell): boolean {
  return cell.cell_type === 'markdown' && /^#{1,6} +\S/m.test(sourceOf(cell).replace(FENCED, ''));
}

/** Return whether a cell holds a task's gap or solution. */
export function isSolution(cell: ICell): boolean {
  return cell.cell_type === 'code' && (cell.metadata.nbgrader as { solution?: unknown } | undefined)?.solution === true;
}

/** Return the index of the solution cell for the check at `index`; `index` itself if its section has none. */
export function solutionIndex(cells: ICell[], index: number): number {
  for (let i = index; i >= 0 && !beginsSection(cells[i]); i--) {
    if (isSolution(cells[i])) {
      return i;
    }
  }
  return index;
}

/** Return the ids that a section's heading lists as `natslab.needs`; null without a list, or if one of them was deleted. */
function listedNeeds(cells: ICell[], heading: number): unknown[] | null {
  const needs = (cells[heading]?.metadata.natslab as { needs?: unknown } | undefined)?.needs;
  return Array.isArray(needs) && needs.every(id => cells.some(cell => cell.id === id)) ? needs : null;
}

/**
 * Return the indexes of the code cells to run, in order, before the cell at `target`.
 *
 * These are the cells that the heading of its section lists as `natslab.needs` or, without that list, those of all
 * earlier sections that cannot be skipped; then the section's own. Predictions and checks change nothing, so only a
 * prediction whose answer is still to come is included. The lesson's own cells have ids that start with `idPrefix`; those
 * that the learner added are left out.
 */
export function neededCells(cells: ICell[], target: number, idPrefix = ''): number[] {
  const start = cells.slice(0, target + 1).map(beginsSection).lastIndexOf(true);
  const listed = listedNeeds(cells, start);
  const exerciseOf = (cell: ICell): string[] => EXERCISE.exec(sourceOf(cell))?.slice(1) ?? [];
  const unanswered = cells.slice(target).map(exerciseOf).flatMap(([kind, id]) => (kind === 'answer' ? [id] : []));
  let skippable = false;
  return cells.slice(0, target).flatMap((cell, i) => {
    if (beginsSection(cell)) {
      skippable = Array.isArray(cell.metadata.tags) && cell.metadata.tags.includes('skippable');
    }
    const [kind, id] = exerciseOf(cell);
    const needed = kind ? kind === 'predict' && unanswered.includes(id) : i > start || (listed ? listed.includes(cell.id) : !skippable);
    return cell.cell_type === 'code' && needed && isOriginal(cells, i, idPrefix) && !NOT_REPEATED.test(sourceOf(cell)) ? [i] : [];
  });
}

/** Return whether the cell at `index` came with the lesson. In a lesson without ids that start with `idPrefix`, all did. */
export function isOriginal(cells: ICell[], index: number, idPrefix: string): boolean {
  const hasPrefix = ({ id }: ICell): boolean => String(id).startsWith(idPrefix);
  return hasPrefix(cells[index]) || !cells.some(hasPrefix);
}

/**
 * Return the indexes of the cells that a new kernel runs so that the lesson can go on from `target` to its end: those
 * above `target` that it or any later section needs. A section that only stops the lab needs nothing.
 */
export function cellsToResume(cells: ICell[], target: number, idPrefix = ''): number[] {
  const needed = new Set(neededCells(cells, target, idPrefix));
  let heading = -1;
  cells.forEach((cell, i) => {
    if (i > target && beginsSection(cell)) {
      heading = i;
    } else if (heading >= 0 && cell.cell_type === 'code' && !ONLY_STOPS.test(sourceOf(cell))) {
      neededCells(cells, heading, idPrefix).forEach(earlier => earlier < target && needed.add(earlier));
      heading = -1;
    }
  });
  return [...needed].sort((a, b) => a - b);
}

/**
 * Return whether the lab that the cell at `target` expects has been stopped, or replaced since the cells above it ran.
 *
 * `labStarted` is the running lab's start time, if there is one, and `ranAt` has the time at which each cell last
 * succeeded, by id. A lesson's own `%natslab down` and `%natslab up` above the cell are as expected.
 */
export function hasLostLab(cells: ICell[], target: number, labStarted: number | undefined, ranAt: Map<string, number>): boolean {
  const commands = cells.slice(0, target + 1).map(cell => (cell.cell_type === 'code' ? [...sourceOf(cell).matchAll(LAB_COMMAND)].pop()?.[1] : undefined));
  const start = Math.max(...['up', 'super', 'leaf'].map(name => commands.lastIndexOf(name)));
  if (start <= commands.lastIndexOf('down') || start === target) {
    return false;
  }
  return labStarted === undefined || neededCells(cells, target).some(i => i >= start && (ranAt.get(String(cells[i].id)) ?? Infinity) < labStarted);
}
