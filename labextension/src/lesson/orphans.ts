// Remembers whose hidden cells a deleted experiment leaves behind, or they would pass for those of the previous one.

import type { NotebookPanel } from '@jupyterlab/notebook';
import { cellsOf } from '../resume/run';
import { followersOf, OWNER_KEY, roleOf } from './roles';

/** From now on, note a deleted experiment's id in its hidden cells. The note is saved, and void after an undo. */
export function markOrphans(panel: NotebookPanel): void {
  let before = cellsOf(panel);
  const mark = (): void => {
    if (panel.isDisposed) {
      return;
    }
    const cells = cellsOf(panel);
    const remaining = new Set(cells.filter(({ cell_type }) => cell_type === 'code').map(({ id }) => id));
    before.forEach((cell, start) => {
      const isDeleted = roleOf(cell) === 'code' && !remaining.has(cell.id);
      const orphans = isDeleted ? followersOf(before, start).map(i => before[i].id) : [];
      for (const { model } of panel.content.widgets.filter(({ model }) => orphans.includes(model.id))) {
        model.setMetadata('natslab', { ...(model.getMetadata('natslab') as object | undefined), [OWNER_KEY]: cell.id });
      }
    });
    before = cellsOf(panel);
  };
  // A move is a deletion and an insertion, so this waits for both.
  panel.context.model.cells.changed.connect(() => queueMicrotask(mark), panel);
}
