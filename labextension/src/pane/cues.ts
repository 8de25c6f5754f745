// Decides from a lesson's cells which view its pane shows at each of them.

import type { ICell } from '@jupyterlab/nbformat';
import { splitWords } from '../editor/tokenizer';
import { experimentIndex, roleOf } from '../lesson/roles';
import { sourceOf } from '../panel/progress';
import { hasHeading } from '../resume/plan';

/** A view that a cell shows. */
export interface Cue {
  view: string;
  of: string[]; // its filters
  detail: boolean; // whether the lesson asks for the detailed level
}

const COMMAND = /^[ \t]*(?:\w+ *= *)?%natslab +(?:picture|view) +(.+)/m;
const MENTION = /`%natslab +(?:picture|view) +([^`\n]+)`/; // in a task's text or hints
const START = /^[ \t]*(?:\w+ *= *)?(%natslab +(?:up|super|leaf|clinic|attach)\b)/m;

function hasTag({ metadata }: ICell, tag: string): boolean {
  return Array.isArray(metadata.tags) && metadata.tags.includes(tag);
}

/** Return whether a picture's cell asks for the detailed level. */
export function asksForDetail(cell: ICell): boolean {
  return hasTag(cell, 'more-detail') || / --detail\b/.test(COMMAND.exec(sourceOf(cell))?.[1] ?? '');
}

/** Return the view that the arguments of a `picture` command name, as a list of at most one. */
function parseCue(cell: ICell, args = ''): Cue[] {
  const words = splitWords(args).words.map(({ text }) => text);
  const [view, ...filters] = words.filter((word, i) => !word.startsWith('-') && !['--dock', '--width'].includes(words[i - 1]));
  // Only the kernel knows the value of a Python expression.
  const known = filters.some(word => word.includes('{=')) ? [] : filters;
  return /^[\w-]+$/.test(view ?? '') ? [{ view, of: known, detail: asksForDetail(cell) }] : [];
}

function pictureOf(cell: ICell): Cue[] {
  return cell.cell_type === 'code' ? parseCue(cell, COMMAND.exec(sourceOf(cell))?.[1]) : [];
}

/** Return the view in a cell's metadata `natslab.view`, or else that of its picture, as a list of at most one. */
function viewOf(cell: ICell): Cue[] {
  const view = (cell.metadata.natslab as { view?: unknown } | undefined)?.view;
  return typeof view === 'string' ? parseCue(cell, view) : pictureOf(cell);
}

/**
 * Return the view for the cell at `index`, or null if the lesson has none. A result or a proof shares the view of its
 * experiment, and text or a prediction that of the next one.
 *
 * Under the same heading, that is the experiment's own view, else the next picture, else the previous view, else one that
 * is mentioned. Filters never cross a heading: without any of those, it is the nearest view, unfiltered.
 */
export function cueAt(cells: ICell[], index: number): Cue | null {
  const headings = cells.map(hasHeading);
  const start = Math.max(0, headings.lastIndexOf(true, index));
  const end = [...headings, true].indexOf(true, index + 1);
  const position = !cells[index] || isExperiment(cells[index]) ? index : experimentIndex(cells, index);
  const following = cells.slice(position, end);
  const nearest = cells.slice(0, start).flatMap(viewOf).pop() ?? cells.flatMap(viewOf).shift();
  return (
    following.filter(isExperiment).slice(0, 1).flatMap(viewOf).shift() ??
    following.flatMap(pictureOf).shift() ??
    cells.slice(start, position).flatMap(viewOf).pop() ??
    cells.slice(start, end).flatMap(cell => parseCue(cell, MENTION.exec(sourceOf(cell))?.[1])).shift() ??
    (nearest ? { view: nearest.view, of: [], detail: false } : null)
  );
}

/** Return whether a cell may act on the lab, unlike a prediction, its result or a check. */
export function isExperiment(cell: ICell): boolean {
  return ['code', 'picture'].includes(roleOf(cell));
}

/**
 * Return whether selecting the cell at `index` changes the view. It does not where Shift+Enter arrives from the
 * experiment at `lastRun`, or at text, since the learner is still looking at the result.
 */
export function selectionLeads(cells: ICell[], index: number, lastRun: number): boolean {
  const arrived = lastRun >= 0 && index >= lastRun && cells.slice(lastRun, index).every(({ cell_type }) => cell_type === 'code');
  return !arrived && (cells[index].cell_type === 'code' || hasHeading(cells[index]));
}

/** Return the cell that starts the lab for the cell at `index`, with its command; null if none is recognised. */
export function findStart(cells: ICell[], index: number): { index: number; command: string } | null {
  const starts = cells.flatMap((cell, i) => {
    const command = cell.cell_type === 'code' && START.exec(sourceOf(cell))?.[1];
    return command ? [{ index: i, command }] : [];
  });
  return starts.filter(start => start.index <= index).pop() ?? starts[0] ?? null;
}
