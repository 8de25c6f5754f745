// Which cells of a lesson have run in its present kernel, and what that says about a cell that has failed.

import type { ICell } from '@jupyterlab/nbformat';
import { experimentIndex, roleOf } from '../lesson/roles';
import { hasLostLab, isOriginal, isSolution, neededCells } from './plan';

/** Why a cell has failed: its lab is gone, the cell at `index` has not run, it ran before, or something else interfered. */
export type Cause = { kind: 'lost' | 'repeated' | 'changed' } | { kind: 'skipped'; index: number };

/** The successful runs of a lesson's cells in one kernel. */
export class RunHistory {
  private ranAt = new Map<string, number>(); // the kernel's time of each cell's latest run, by id
  private isComplete = false; // a page that was opened or reloaded on a running kernel has missed runs

  /** Forget all runs, because the kernel is new. */
  clear(): void {
    this.ranAt.clear();
    this.isComplete = true;
  }

  /** Note that a cell has succeeded at the kernel's `time`, in Unix seconds. */
  record(id: string, time: number): void {
    this.ranAt.set(id, time);
  }

  /** Return the index of the first cell that the one at `target` needs and that has not run; -1 if there is none. */
  findSkipped(cells: ICell[], target: number, idPrefix: string): number {
    const isSkipped = (cell: ICell): boolean => !this.ranAt.has(String(cell.id)) && (this.isComplete || !cell.execution_count);
    const skipped = neededCells(cells, target, idPrefix).filter(i => !isSolution(cells[i]) && isSkipped(cells[i]));
    // A hidden cell rarely sets anything up, and a picture never does.
    const first = (...roles: string[]): number | undefined => skipped.find(i => roles.includes(roleOf(cells[i])));
    return first('code') ?? first('measure', 'proves') ?? -1;
  }

  /**
   * Return the likely cause of the failure of the cell at `index`; null if it is probably the learner's own code.
   * `labStarted` is the start time of the running lab, if there is one.
   */
  diagnose(cells: ICell[], index: number, idPrefix: string, labStarted: number | undefined): Cause | null {
    const isOwn = !isOriginal(cells, index, idPrefix);
    const skipped = isOwn ? -1 : this.findSkipped(cells, index, idPrefix);
    if (skipped >= 0) {
      return { kind: 'skipped', index: skipped };
    }
    if (hasLostLab(cells, index, labStarted, this.ranAt)) {
      return { kind: 'lost' };
    }
    if (isOwn || isSolution(cells[experimentIndex(cells, index)]) || roleOf(cells[index]) === 'check') {
      return null;
    }
    return { kind: roleOf(cells[index]) === 'code' && this.ranAt.has(String(cells[index].id)) ? 'repeated' : 'changed' };
  }
}
