// A cell's outputs, and whether more may come.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import type { IOutputModel } from '@jupyterlab/rendermime';

/** Return a cell's outputs; none for text. */
export function outputsOf(cell: Cell): IOutputModel[] {
  return cell instanceof CodeCell
    ? Array.from({ length: cell.model.outputs.length }, (_, i) => cell.model.outputs.get(i))
    : [];
}

/** Return whether a cell is running, or waits for the kernel. */
export function isRunning(cell: Cell): boolean {
  return cell instanceof CodeCell && cell.model.executionState === 'running';
}
