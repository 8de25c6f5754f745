// Which cells of a lesson share a result card.

import type { ICell } from '@jupyterlab/nbformat';
import { followersOf, roleOf, type Role } from '../lesson/roles';
import { isSolution } from '../resume/plan';

/** The roles of the hidden cells that a card stands for. */
export const RESULT_ROLES: Role[] = ['picture', 'measure', 'answer', 'proves'];

/**
 * Return the indexes of each card's cells. The card stands below the first: an experiment, or a hidden cell that has
 * none. A picture that text introduces begins a card of its own.
 */
export function groupCells(cells: ICell[]): number[][] {
  const roles = cells.map(roleOf);
  const taken = new Set<number>();
  return roles.flatMap((role, start) => {
    if (taken.has(start) || isSolution(cells[start]) || !['code', ...RESULT_ROLES].includes(role)) {
      return [];
    }
    const followers = followersOf(cells, start).filter(i => RESULT_ROLES.includes(roles[i]));
    const end = followers.find(i => roles[i] === 'picture' && roles[i - 1] === 'text') ?? cells.length;
    const group = [start, ...followers.filter(i => i < end)];
    group.forEach(i => taken.add(i));
    return [group];
  });
}
