// Keeps a place in a notebook on screen while the cells around it are still being drawn.

import type { Cell } from '@jupyterlab/cells';
import type { Notebook } from '@jupyterlab/notebook';

const MARGIN = 16; // pixels
const CODE_CONTEXT = 80; // pixels of an experiment's code that stay visible above its output
const ONE_LINE = 40; // pixels of a cell with one line of code
const NEXT_SHARE = 0.6; // the largest part of the window that is cleared for the next cell

const holds = new WeakMap<Notebook, AbortController>();

/**
 * Scroll down by `distance(window)` pixels, now and whenever the notebook's size changes, until the reader acts in
 * `scope` or another cell is selected.
 */
function holdScroll(notebook: Notebook, distance: (view: DOMRect) => number, scope: EventTarget = window): void {
  holds.get(notebook)?.abort();
  const hold = new AbortController();
  holds.set(notebook, hold);
  const { outerNode, viewportNode, activeCell } = notebook;
  if (notebook.notebookConfig.windowingMode === 'full') {
    notebook.scrollToItem(notebook.activeCellIndex).catch(() => undefined); // cells off screen cannot be measured
    return;
  }
  const observer = new ResizeObserver(() => {
    if (notebook.isDisposed || notebook.activeCell !== activeCell) {
      hold.abort();
    } else if (activeCell?.node.offsetParent) {
      outerNode.scrollTop += distance(outerNode.getBoundingClientRect());
    }
  });
  observer.observe(viewportNode);
  observer.observe(outerNode);
  hold.signal.addEventListener('abort', () => observer.disconnect());
  for (const type of ['wheel', 'pointerdown', 'keydown']) {
    scope.addEventListener(type, () => hold.abort(), { capture: true, passive: true, signal: hold.signal });
  }
}

/** Scroll until `cell` begins in the upper part of the window. */
export function revealCell(notebook: Notebook, cell: Cell): void {
  holdScroll(notebook, view => cell.node.getBoundingClientRect().top - view.top - view.height / 3);
}

/** Scroll until the element that `find` returns is at the top of the window; the cell may be drawn only later. */
export function revealAtTop(notebook: Notebook, find: () => Element): void {
  holdScroll(notebook, view => find().getBoundingClientRect().top - view.top - MARGIN, notebook.node);
}

/** Keep `element` where it is on the screen while the cells above it change their size. */
export function keepInPlace(notebook: Notebook, element: Element): void {
  const { top } = element.getBoundingClientRect();
  holdScroll(notebook, () => element.getBoundingClientRect().top - top);
}

/** Return where a cell's result card begins on the screen; Infinity if it has none. */
function findCardTop({ node }: Cell): number {
  return node.querySelector('.natslab-result-card')?.getBoundingClientRect().top ?? Infinity;
}

/** Show a cell's card with as much of its code as fits. If that allows, the card's buttons stay under the pointer. */
export function revealOutcome(notebook: Notebook, cell: Cell): void {
  const before = cell.node.getBoundingClientRect().bottom;
  holdScroll(notebook, view => {
    const { top, bottom } = cell.node.getBoundingClientRect();
    const withCode = Math.min(bottom - before, top - view.top);
    return Math.min(Math.max(withCode, bottom - view.bottom), Math.min(findCardTop(cell), bottom) - MARGIN - view.top);
  });
}

/** Scroll as little as necessary to show a cell's output whole, with its last line of code and, if it fits, the next cell. */
export function revealOutput(notebook: Notebook, cell: Cell): void {
  holdScroll(notebook, view => {
    const { top, bottom } = cell.node.getBoundingClientRect();
    const code = cell.inputArea?.node.getBoundingClientRect().bottom ?? top;
    return Math.min(Math.max(0, bottom + ONE_LINE + MARGIN - view.bottom), code - ONE_LINE - view.top);
  });
}

/** Scroll towards `next`, but only as far as the result of `current` stays on screen, or text that has not been seen yet. */
export function revealStep(notebook: Notebook, current: Cell, next: Cell): void {
  const isText = current.model.type !== 'code';
  const wasRead = isText && current.node.getBoundingClientRect().bottom <= notebook.outerNode.getBoundingClientRect().bottom;
  holdScroll(notebook, view => {
    const { top, height } = next.node.getBoundingClientRect();
    // Answering a prediction selects its experiment without scrolling, which would move the options under the pointer.
    const experiment = next.node.dataset.natslabRole === 'predict' ? (next.node.nextElementSibling?.clientHeight ?? 0) : 0;
    const wanted = top + Math.min(height + experiment, NEXT_SHARE * view.height) + MARGIN - view.bottom;
    const cell = current.node.getBoundingClientRect();
    const code = isText || current.inputHidden ? undefined : current.inputArea?.node.getBoundingClientRect();
    const keptTop = wasRead ? Math.min(cell.bottom, top) : Math.max(cell.top, code ? code.bottom - CODE_CONTEXT : cell.top);
    const cardTop = findCardTop(current);
    // After a long output, the card matters more than the code.
    const toCard = cardTop < Infinity ? Math.min(cell.bottom - view.bottom, cardTop - view.top) : -Infinity;
    return Math.max(toCard, Math.min(Math.max(wanted, 0), keptTop - view.top));
  });
}
