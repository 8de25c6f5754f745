// The minutes of a lesson's sections, as natslab/learning/sections.py writes them below the headings of a learner's copy.

import type { INotebookContent } from '@jupyterlab/nbformat';

export interface Timed {
  title: string;
  minutes: number;
  skippable: boolean;
}

const LABELLED = /^#{1,2} +(.+)\n\n\*About (\d+) min( · can be skipped)?.*\*$/gm;

/** The sections that say their minutes, in order. */
export function sectionsOf({ cells }: Pick<INotebookContent, 'cells'>): Timed[] {
  return cells
    .filter(cell => cell.cell_type === 'markdown')
    .flatMap(({ source }) => [...(Array.isArray(source) ? source.join('') : source).matchAll(LABELLED)])
    .map(([, title, minutes, skippable]) => ({ title, minutes: Number(minutes), skippable: !!skippable }));
}
