// A learner's mastery of the bets and tasks of lessons, from the file that natslab/course/lessons/progress.py writes beside
// them.

import type { INotebookContent } from '@jupyterlab/nbformat';
import { parseQuestion } from '../lesson/question';
import { beginsSection } from '../resume/plan';
import { sourceOf } from './progress';

export const PROGRESS_FILE = 'natslab-progress.jsonl';

export type Mastery = 'sure' | 'shaky' | 'new';

/** A bet or a task in a lesson. */
export interface Exercise {
  kind: 'bet' | 'task';
  id: string;
  /** The question of a bet, or the heading above a task. */
  about: string;
  /** The index of its cell. */
  index: number;
  /** Whether its section can be skipped. */
  optional: boolean;
}

const EXERCISE_CELL = /^%%natslab (predict|check)[ \t]+(?:--\S+[ \t]+)*([\w-]+)/;
const STAGE_CELL = /^%natslab challenge (check) \S+ --stage ([\w-]+)/;

/** Return the bets and tasks of a lesson, in order. */
export function findExercises({ cells }: Pick<INotebookContent, 'cells'>): Exercise[] {
  const exercises: Exercise[] = [];
  let heading = '';
  let optional = false;
  for (const [index, cell] of cells.entries()) {
    if (beginsSection(cell)) {
      optional = Array.isArray(cell.metadata.tags) && cell.metadata.tags.includes('skippable');
    }
    const source = sourceOf(cell);
    const match = cell.cell_type === 'code' ? (EXERCISE_CELL.exec(source) ?? STAGE_CELL.exec(source)) : null;
    if (cell.cell_type === 'markdown') {
      heading = [...source.matchAll(/^#+ (.+)$/gm)].pop()?.[1] ?? heading;
    } else if (match) {
      const isBet = match[1] === 'predict';
      exercises.push({ kind: isBet ? 'bet' : 'task', id: match[2], index, optional, about: ((isBet && parseQuestion(source)?.question) || heading).replace(/`/g, '') });
    }
  }
  return exercises;
}

/**
 * Parse the progress file into a map from `exerciseKey` to mastery. 'sure' is a bet that was right the last time, or a
 * task solved without seeing the solution; any other attempt is 'shaky'. `solved` has the keys of all solved tasks.
 */
export function parseMastery(text: string): { mastery: Map<string, Mastery>; solved: Set<string> } {
  const mastery = new Map<string, Mastery>();
  const solved = new Set<string>();
  for (const line of text.split('\n')) {
    let record: Record<string, unknown>;
    try {
      record = JSON.parse(line) as Record<string, unknown>;
    } catch {
      continue; // a truncated line
    }
    const key = exerciseKey(String(record?.lesson), String(record?.kind), String(record?.id));
    if (!record?.id || solved.has(key)) {
      continue;
    }
    mastery.set(key, record.right && !(record.kind === 'task' && record.seen === 'solution') ? 'sure' : 'shaky');
    if (record.kind === 'task' && record.right) {
      solved.add(key); // later attempts at a solved task do not count
    }
  }
  return { mastery, solved };
}

/** Return the key "lesson/kind/id" of a bet or task. */
export function exerciseKey(lesson: string, kind: string, id: string): string {
  return `${lesson}/${kind}/${id}`;
}
