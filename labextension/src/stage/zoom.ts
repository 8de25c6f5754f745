// Zooms and pans the picture. The wheel zooms only with Ctrl or Meta, so that the page can still scroll. A drag pans
// only while zoomed, and not with Shift.

import { formatNumber, h, swallowClick } from './dom';

const MAX_ZOOM = 8;

/** Return a zoom button that shows `text` and has the accessible name `label`. */
function createButton(text: string, label: string): HTMLButtonElement {
  return h('button', { type: 'button', class: 'nl-key', 'aria-label': label }, text);
}

/** The zoom level and pan offset of a picture, with their pointer handlers and buttons. */
export class Zoom {
  /** The zoom buttons, an alternative to the wheel and the keys. */
  readonly el: HTMLElement;
  level = 1;
  onChange: () => void = () => undefined;
  private x = 0;
  private y = 0;
  private drag: { id: number; x: number; y: number; moved: boolean } | null = null;

  /** `layer` contains everything that zooms, and `svg` is its viewport. */
  constructor(
    private svg: SVGSVGElement,
    private layer: SVGGElement,
    signal: AbortSignal
  ) {
    const [zoomOut, zoomIn, reset] = [createButton('\u2212', 'zoom out'), createButton('+', 'zoom in'), createButton('0', 'whole picture')];
    this.el = h('div', { class: 'nl-zoom' }, zoomOut, zoomIn, reset);
    zoomOut.addEventListener('click', () => this.zoomBy(0.8), { signal });
    zoomIn.addEventListener('click', () => this.zoomBy(1.25), { signal });
    reset.addEventListener('click', () => this.reset(), { signal });
    svg.addEventListener('wheel', event => this.handleWheel(event), { signal, passive: false });
    svg.addEventListener('pointerdown', event => this.handlePointerDown(event), { signal });
    svg.addEventListener('pointermove', event => this.handlePointerMove(event), { signal });
    /** End a pan, and suppress the click that follows it. */
    const endDrag = (event: PointerEvent): void => {
      if (this.drag?.moved) {
        svg.releasePointerCapture(event.pointerId);
        swallowClick(svg, signal);
      }
      this.drag = null;
    };
    svg.addEventListener('pointerup', endDrag, { signal });
    svg.addEventListener('pointercancel', endDrag, { signal });
  }

  /** Multiply the zoom level by `factor` (within 1 to MAX_ZOOM), around a viewport point or the picture's centre. */
  zoomBy(factor: number, center?: { clientX: number; clientY: number }): void {
    const { x, y, width, height } = this.svg.viewBox.baseVal;
    const box = this.svg.getBoundingClientRect();
    const px = center ? x + ((center.clientX - box.left) / (box.width || 1)) * width : x + width / 2;
    const py = center ? y + ((center.clientY - box.top) / (box.height || 1)) * height : y + height / 2;
    const level = Math.max(1, Math.min(MAX_ZOOM, this.level * factor));
    this.setTransform(level, px - ((px - this.x) * level) / this.level, py - ((py - this.y) * level) / this.level);
  }

  /** Show the whole picture. */
  reset(): void {
    this.setTransform(1, 0, 0);
  }

  /** Apply a zoom level and a pan offset, and call `onChange`. */
  private setTransform(level: number, x: number, y: number): void {
    const view = this.svg.viewBox.baseVal;
    // Limit the pan so that the picture always fills the viewport.
    const clamp = (value: number, start: number, size: number): number =>
      Math.min(start * (1 - level), Math.max((start + size) * (1 - level), value));
    this.level = level < 1.001 ? 1 : level;
    this.x = this.level === 1 ? 0 : clamp(x, view.x, view.width);
    this.y = this.level === 1 ? 0 : clamp(y, view.y, view.height);
    if (this.level === 1) {
      this.layer.removeAttribute('transform');
    } else {
      this.layer.setAttribute('transform', `translate(${formatNumber(this.x)} ${formatNumber(this.y)}) scale(${this.level.toFixed(4)})`);
    }
    this.svg.classList.toggle('nl-zoomed', this.level > 1);
    this.onChange();
  }

  /** Zoom around the pointer if Ctrl or Meta is held. */
  private handleWheel(event: WheelEvent): void {
    if (event.ctrlKey || event.metaKey) {
      event.preventDefault();
      this.zoomBy(Math.exp(-event.deltaY * (event.deltaMode === 1 ? 0.05 : 0.002)), event);
    }
  }

  /** Begin a possible pan on a left-button press without Shift, if the picture is zoomed. */
  private handlePointerDown(event: PointerEvent): void {
    if (this.level > 1 && event.button === 0 && !event.shiftKey) {
      this.drag = { id: event.pointerId, x: event.clientX, y: event.clientY, moved: false };
    }
  }

  /** Pan with the pointer, once it has moved 4 px from where it was pressed. */
  private handlePointerMove(event: PointerEvent): void {
    const { drag } = this;
    if (!drag || event.pointerId !== drag.id) {
      return;
    }
    const dx = event.clientX - drag.x;
    const dy = event.clientY - drag.y;
    if (!drag.moved && Math.hypot(dx, dy) < 4) {
      return;
    }
    if (!drag.moved) {
      drag.moved = true;
      this.svg.setPointerCapture(drag.id);
    }
    drag.x = event.clientX;
    drag.y = event.clientY;
    const scale = this.svg.viewBox.baseVal.width / (this.svg.getBoundingClientRect().width || 1);
    this.setTransform(this.level, this.x + dx * scale, this.y + dy * scale);
  }
}
