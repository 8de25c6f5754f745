// The tooltip of whatever is hovered or focused. Screen readers get the same text as the mark's accessible name.

import { h, printable, setText } from './dom';

/** A stage's single tooltip, positioned inside its parent element. */
export class Tooltip {
  readonly el = h('div', { class: 'nl-bubble', 'aria-hidden': 'true', hidden: true });
  private anchor: Element | null = null; // the element to follow, if the tooltip was not opened by a pointer

  /** Show `text` above the viewport point (x, y), kept horizontally inside the parent element. */
  show(text: string, x: number, y: number): void {
    this.anchor = null;
    const frame = this.el.parentElement?.getBoundingClientRect();
    if (!frame) {
      return;
    }
    setText(this.el, printable(text));
    this.el.hidden = false;
    const { offsetWidth: width, offsetHeight: height } = this.el;
    const left = Math.max(8, Math.min(frame.width - width - 8, x - frame.left - width / 2));
    this.el.style.left = `${left}px`;
    this.el.style.top = `${y - frame.top - height - 6}px`;
  }

  /** Show `text` above an element, or at the pointer if one is given and the element is large. */
  showFor(text: string, el: Element, pointer?: { clientX: number; clientY: number }): void {
    const box = el.getBoundingClientRect();
    if (pointer && (box.width > 400 || box.height > 80)) {
      this.show(text, pointer.clientX, pointer.clientY - 8);
    } else {
      this.show(text, box.left + box.width / 2, box.top - 4);
      this.anchor = pointer ? null : el;
    }
  }

  /** If the tooltip is visible and anchored to an element, move it there again and show `text`. */
  refresh(text: string): void {
    if (this.anchor && !this.el.hidden) {
      this.showFor(text, this.anchor);
    }
  }

  /** Hide the tooltip. */
  hide(): void {
    this.el.hidden = true;
  }
}
