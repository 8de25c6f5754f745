// Decides where a docked view goes, relative to its notebook.

export const SIDES = ['right', 'left', 'bottom', 'top', 'tab'] as const;
export type Side = (typeof SIDES)[number];

export type InsertMode = 'split-right' | 'split-left' | 'split-bottom' | 'split-top' | 'tab-after';

/** The options for JupyterLab's shell: an insert mode, relative to the widget with the id `ref`. */
export interface Placement {
  mode: InsertMode;
  ref: string;
}

const MODES: Record<Side, InsertMode> = {
  right: 'split-right',
  left: 'split-left',
  bottom: 'split-bottom',
  top: 'split-top',
  tab: 'tab-after'
};

/** Return whether a value is one of SIDES. */
export function isSide(text: unknown): text is Side {
  return SIDES.includes(text as Side);
}

/**
 * Return where to add a view. The first on a side splits the notebook, the second splits the first, and further ones
 * become tabs, so that none gets too small. `dockedIds` are the views already on that side, oldest first.
 */
export function choosePlacement(side: Side, notebookId: string, dockedIds: string[]): Placement {
  const last = dockedIds[dockedIds.length - 1];
  if (side === 'tab' || last === undefined) {
    return { mode: MODES[side], ref: notebookId };
  }
  if (dockedIds.length === 1) {
    return { mode: side === 'right' || side === 'left' ? 'split-bottom' : 'split-right', ref: last };
  }
  return { mode: 'tab-after', ref: last };
}

type ViewIdentity = { view: string; of: string[]; attached?: string };

/** Return whether two views have the same name, filters and attached NATS. */
export function isSameView(a: ViewIdentity, b: ViewIdentity): boolean {
  return a.attached === b.attached && JSON.stringify([a.view, ...a.of]) === JSON.stringify([b.view, ...b.of]);
}
