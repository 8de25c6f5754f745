// Keyboard navigation among marks with a roving tabindex: one mark is the tab stop, and arrow keys move to the others.

import { isInteractive, type MarkItem } from './marks';
import type { Picture } from './picture';

/** Manages which mark has the keyboard focus and which is the tab stop. */
export class MarkFocus {
  private tabStopKey = ''; // the mark that Tab returns to

  constructor(
    private root: HTMLElement,
    private picture: Picture
  ) {}

  /** The focused element, also inside a shadow tree; null if there is none. */
  get active(): Element | null {
    return (this.root.getRootNode() as Document | ShadowRoot).activeElement;
  }

  /** The focused mark, or null. */
  get item(): MarkItem | null {
    const { active, picture } = this;
    return (active && picture.world.contains(active) && picture.context.itemByElement.get(active)) || null;
  }

  /** Call `update`, then refocus the mark that had the focus (the stage if it is gone), and ensure a tab stop. */
  preserveDuring(update: () => void): void {
    const focused = this.item;
    update();
    if (focused) {
      const current = this.picture.context.itemByKey.get(focused.key);
      if (!current) {
        this.root.focus({ preventScroll: true });
      } else if (this.active !== current.el) {
        current.el.focus({ preventScroll: true });
      }
    }
    this.ensureTabStop();
  }

  /** Focus the next (1) or previous (-1) interactive mark, without wrapping around. */
  move(by: 1 | -1): void {
    const items = [...this.picture.marks.walk()].filter(({ mark }) => isInteractive(mark));
    const current = this.item;
    const index = current ? items.indexOf(current) + by : by > 0 ? 0 : items.length - 1;
    const next = items[Math.max(0, Math.min(items.length - 1, index))];
    if (next) {
      this.setTabStop(next);
      next.el.focus();
    }
  }

  /** Make a mark the picture's only tab stop. */
  setTabStop(item: MarkItem): void {
    const previous = this.picture.context.itemByKey.get(this.tabStopKey);
    if (previous && previous !== item && isInteractive(previous.mark)) {
      previous.el.setAttribute('tabindex', '-1');
    }
    this.tabStopKey = item.key;
    item.el.setAttribute('tabindex', '0');
  }

  /** Keep the current tab stop if it is still interactive; otherwise choose the first interactive mark. */
  private ensureTabStop(): void {
    const current = this.picture.context.itemByKey.get(this.tabStopKey);
    if (current && isInteractive(current.mark)) {
      current.el.setAttribute('tabindex', '0');
      return;
    }
    for (const item of this.picture.marks.walk()) {
      if (isInteractive(item.mark)) {
        this.setTabStop(item);
        return;
      }
    }
  }
}
