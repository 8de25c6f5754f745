// Parses the durations that natslab/learning/sections.py writes below the headings in a learner's copy of a lesson.

import type { INotebookContent } from '@jupyterlab/nbformat';
import { sourceOf } from './progress';

export interface TimedSection {
  title: string;
  minutes: number;
  skippable: boolean;
}

const TIMED_HEADING = /^#{1,2} +(.+)\n\n\*About (\d+) min( · can be skipped)?.*\*$/gm;

/** Return the sections of a lesson that state their duration, in order. */
export function findSections({ cells }: Pick<INotebookContent, 'cells'>): TimedSection[] {
  return cells
    .filter(cell => cell.cell_type === 'markdown')
    .flatMap(cell => [...sourceOf(cell).matchAll(TIMED_HEADING)])
    .map(([, title, minutes, skippable]) => ({ title, minutes: Number(minutes), skippable: !!skippable }));
}
