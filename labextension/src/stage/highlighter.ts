// Highlights the mark under the pointer, the keyboard focus or the hovered table row, with dimming, rings and a
// tooltip.

import type { Popovers } from './popovers';
import type { Tooltip } from './tooltip';
import type { CrossGesture } from './cross-gesture';
import type { MarkFocus } from './focus';
import type { Legend } from './legend';
import type { MarkItem } from './marks';
import type { Picture } from './picture';
import type { Ring } from './rings';
import type { Table } from './table';

/** The parts of the stage that the highlighter uses. */
export interface HighlighterParts {
  picture: Picture;
  focus: MarkFocus;
  legend: Legend;
  table: Table;
  tooltip: Tooltip;
  popovers: Popovers;
  crossGesture: CrossGesture;
  /** Return the key that is selected in the kernel, or ''. */
  selection(): string;
}

/** Tracks the hovered or focused mark, and updates the dimming, the rings, the tooltip and the table to match. */
export class Highlighter {
  private item: MarkItem | null = null; // the mark under the pointer or with the keyboard focus
  private hoveredRow = ''; // key of the table row under the pointer

  constructor(
    private parts: HighlighterParts,
    signal: AbortSignal
  ) {
    const { picture, table, tooltip } = parts;
    const options = { signal };
    table.onHover = key => {
      this.hoveredRow = key;
      this.updateRings();
    };
    picture.svg.addEventListener('pointermove', event => this.handlePointerMove(event), options);
    picture.svg.addEventListener('pointerleave', () => this.highlight(null), options);
    picture.world.addEventListener('focusin', () => this.handleFocus(), options);
    picture.world.addEventListener(
      'focusout',
      () => {
        this.highlight(null);
        requestAnimationFrame(() => this.updateRings());
      },
      options
    );
    parts.legend.el.addEventListener(
      'pointermove',
      event => {
        const entry = parts.legend.entryAt(event.target as Element);
        if (entry?.mark.title) {
          tooltip.showFor(entry.mark.title, entry.el, event);
        } else {
          tooltip.hide();
        }
      },
      options
    );
    parts.legend.el.addEventListener('pointerleave', () => tooltip.hide(), options);
  }

  /** Whether a mark is highlighted. */
  get hasItem(): boolean {
    return this.item !== null;
  }

  /** Highlight a mark and its table row, dimming unrelated marks; null clears that and hides the tooltip. */
  highlight(item: MarkItem | null): void {
    if (item !== this.item) {
      this.item = item;
      this.parts.table.highlight(item?.key ?? '');
      this.updateDimming();
    }
    if (!item) {
      this.parts.tooltip.hide();
    }
  }

  /** After the picture has changed, drop the highlight if its mark is gone, and reapply the dimming. */
  refresh(): void {
    if (this.item && this.parts.picture.context.itemByKey.get(this.item.key) !== this.item) {
      this.highlight(null);
    }
    this.updateDimming();
  }

  /** Update an anchored tooltip with the highlighted mark's current title and position. */
  updateTooltip(): void {
    this.parts.tooltip.refresh(this.item?.mark.title ?? '');
  }

  /** Dim everything unrelated to the highlighted mark; if it has no related marks, apply the legend's filter. */
  updateDimming(): void {
    const { picture, legend } = this.parts;
    const related = this.item?.mark.light ?? [];
    if (this.item && related.length) {
      // A mark related to exactly one other is a part of it, and inherits its related marks.
      const inherited = related.length === 1 ? picture.context.itemByKey.get(related[0])?.mark.light : [];
      const keys = new Set([this.item.key, ...related, ...(inherited ?? [])]);
      // A flight is related if its key ends with a related receiver's key, or if it is in the highlighted group.
      const group = related.length === 1 ? related[0] : this.item.key;
      const suffixes = [...keys].map(key => `/${key}`);
      picture.dim(
        item => keys.has(item.key),
        flight => flight.group === group || suffixes.some(suffix => flight.key.endsWith(suffix))
      );
    } else {
      picture.dim(legend.filter, null);
    }
  }

  /** Draw rings around the selected marks, the mark of the hovered table row, and the mark with the keyboard focus. */
  updateRings(): void {
    const { picture, focus } = this.parts;
    const selection = this.parts.selection();
    const rings: Ring[] = selection ? picture.selectedItems(selection).map(item => ({ item, kind: 'selected' })) : [];
    const rowItem = picture.context.itemByKey.get(this.hoveredRow);
    if (rowItem) {
      rings.push({ item: rowItem, kind: 'pointed' });
    }
    const { item } = focus;
    if (item?.el.matches(':focus-visible') && rings.every(ring => ring.item !== item)) {
      rings.push({ item, kind: 'focus' });
    }
    picture.setRings(rings);
  }

  /** Highlight the mark under the pointer, and show its or a flight's tooltip; does nothing during a cross gesture. */
  private handlePointerMove(event: PointerEvent): void {
    const { picture, tooltip, popovers, crossGesture } = this.parts;
    if (crossGesture.drawing) {
      return;
    }
    const flight = picture.flightAt(event.target as Element);
    const item = flight ? null : picture.markNear(event);
    this.highlight(item);
    if (flight?.title) {
      tooltip.showFor(flight.title, event.target as Element, event);
    } else if (item?.mark.title && !popovers.isOpenFor(item)) {
      tooltip.showFor(item.mark.title, item.el, event);
    }
  }

  /** Make the newly focused mark the tab stop; for keyboard focus, also highlight it and show its tooltip. */
  private handleFocus(): void {
    const { focus, tooltip } = this.parts;
    const { item } = focus;
    this.updateRings();
    if (item) {
      focus.setTabStop(item);
      if (item.el.matches(':focus-visible')) {
        this.highlight(item);
        if (item.mark.title) {
          tooltip.showFor(item.mark.title, item.el);
        }
      }
    }
  }
}
