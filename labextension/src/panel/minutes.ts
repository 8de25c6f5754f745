// Reads the durations that natslab/course/lessons/sections.py writes into a learner's copy of a lesson.

import type { INotebookContent } from '@jupyterlab/nbformat';
import { sourceOf } from './progress';

export interface TimedSection {
  title: string;
  minutes: number;
  skippable: boolean;
}

const TIMED_HEADING = /^#{1,2} +(.+)\n\n\*About (\d+) min( · can be skipped)?.*\*$/gm;

/** Return a copy's sections in order: from its metadata or, in a copy from an earlier release, from below its headings. */
export function findSections({ cells, metadata }: Pick<INotebookContent, 'cells' | 'metadata'>): TimedSection[] {
  const stored = (metadata as { natslab?: { sections?: unknown } }).natslab?.sections;
  if (Array.isArray(stored)) {
    return (stored as TimedSection[]).filter(section => typeof section?.title === 'string' && Number.isFinite(section.minutes));
  }
  return cells
    .filter(cell => cell.cell_type === 'markdown')
    .flatMap(cell => [...sourceOf(cell).matchAll(TIMED_HEADING)])
    .map(([, title, minutes, skippable]) => ({ title, minutes: Number(minutes), skippable: !!skippable }));
}
