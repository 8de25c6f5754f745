// The cross gesture: the user drags a line across marks, and on release the `cross` action of each one runs.

import { formatNumber, s, swallowClick } from './dom';
import type { MarkItem } from './marks';
import { intersectSegments, type Point } from './path';
import type { Picture } from './picture';

const DRAG_THRESHOLD = 10; // px that the pointer must move before a click becomes a drag
const MIN_RISE = 24; // px by which the line's start must be above its end to get the tooltip
const SAMPLE_STEP = 8; // px between the sampled points of a mark's path

/** Return the index of the action that crossing a mark runs, or -1 if it has none. */
export function crossActionIndex({ mark }: MarkItem): number {
  return mark.actions?.findIndex(action => action.cross) ?? -1;
}

/** A mark that the dragged line intersects. */
interface Hit {
  item: MarkItem;
  polyline: Point[]; // the mark's path, in viewport coordinates
  point: Point;
}

/** The state of a drag in progress; points are in viewport coordinates. */
interface Drag {
  pointerId: number;
  from: Point;
  to: Point;
  drawing: boolean;
  cancelled: boolean; // only the release of the pointer is still awaited
  listeners: AbortController;
}

/** Return each path of a mark, except arrowheads, as sampled points in viewport coordinates. */
function screenPolylines(item: MarkItem): Point[][] {
  const ownPath = item.el instanceof SVGPathElement ? [item.el] : [];
  return [...ownPath, ...item.el.querySelectorAll<SVGPathElement>('path:not(.nl-head)')].flatMap(path => {
    const matrix = path.getScreenCTM();
    const length = path.getTotalLength();
    if (!matrix || !length) {
      return [];
    }
    const steps = Math.ceil(length / SAMPLE_STEP);
    return [Array.from({ length: steps + 1 }, (_, i): Point => {
      const { x, y } = path.getPointAtLength((length * i) / steps).matrixTransform(matrix);
      return [x, y];
    })];
  });
}

/** Tracks and draws a line that the user drags across the picture, and reports the marks that it crosses. */
export class CrossGesture {
  /** Called while the line is drawn, with the crossed marks and a viewport position for a tooltip. */
  onDraw: (items: MarkItem[], x: number, y: number) => void = () => undefined;
  /** Called when the drag ends, with the crossed marks (none if it was cancelled). */
  onEnd: (items: MarkItem[]) => void = () => undefined;

  private drag: Drag | null = null;
  private layer = s('g', { class: 'nl-crossing', 'aria-hidden': 'true' });

  /** `isLive` returns whether actions may run now. */
  constructor(
    private picture: Picture,
    private isLive: () => boolean,
    private signal: AbortSignal
  ) {
    const { svg } = picture;
    picture.world.append(this.layer);
    svg.addEventListener('pointerdown', event => this.handlePointerDown(event), { signal });
    svg.addEventListener('pointermove', event => this.handlePointerMove(event), { signal });
    svg.addEventListener('pointerup', event => this.handlePointerUp(event), { signal });
    svg.addEventListener('pointercancel', () => this.end([]), { signal });
    signal.addEventListener('abort', () => this.reset(), { once: true });
  }

  /** Whether a line is being drawn. */
  get drawing(): boolean {
    return this.drag?.drawing === true;
  }

  /** The label of the first cross action in the picture, or '' if no mark has one. */
  get actionLabel(): string {
    for (const item of this.picture.context.itemByKey.values()) {
      const i = crossActionIndex(item);
      if (i >= 0) {
        return item.mark.actions?.[i].label ?? '';
      }
    }
    return '';
  }

  /** The marks that have a cross action. */
  private get targets(): MarkItem[] {
    return [...this.picture.context.itemByKey.values()].filter(item => crossActionIndex(item) >= 0);
  }

  /** Redraw the line after the picture has changed; cancel the drag if the view is no longer live. */
  refresh(): void {
    if (this.drawing && !this.isLive()) {
      this.cancel();
    } else if (this.drawing) {
      this.draw();
    }
  }

  /** Begin a possible drag on a primary, non-touch press, if the view is live and has marks to cross. */
  private handlePointerDown(event: PointerEvent): void {
    const notPanning = this.picture.zoom.level === 1 || event.shiftKey; // a plain drag pans a zoomed picture
    if (!this.drag && notPanning && event.isPrimary && event.button === 0 && event.pointerType !== 'touch' && this.isLive() && this.targets.length) {
      const point: Point = [event.clientX, event.clientY];
      this.drag = { pointerId: event.pointerId, from: point, to: point, drawing: false, cancelled: false, listeners: new AbortController() };
    }
  }

  /** Extend and redraw the line; capture the pointer once it has moved DRAG_THRESHOLD pixels. */
  private handlePointerMove(event: PointerEvent): void {
    const { drag } = this;
    if (!drag || drag.cancelled || event.pointerId !== drag.pointerId) {
      return;
    }
    drag.to = [event.clientX, event.clientY];
    if (!drag.drawing && Math.hypot(drag.to[0] - drag.from[0], drag.to[1] - drag.from[1]) < DRAG_THRESHOLD) {
      return;
    }
    if (!drag.drawing) {
      drag.drawing = true;
      this.picture.svg.setPointerCapture(drag.pointerId);
      this.picture.svg.classList.add('nl-draws');
      const options = { signal: drag.listeners.signal, capture: true };
      window.addEventListener('keydown', keyEvent => this.handleKey(keyEvent), options);
      window.addEventListener('blur', () => this.cancel(), options);
    }
    this.draw();
  }

  /** Cancel the drag on Escape. */
  private handleKey(event: KeyboardEvent): void {
    if (event.key === 'Escape') {
      event.preventDefault();
      event.stopPropagation();
      this.cancel();
    }
  }

  /** End the drag, pass the crossed marks to `onEnd`, and suppress the click that follows. */
  private handlePointerUp(event: PointerEvent): void {
    const { drag } = this;
    if (drag && event.pointerId === drag.pointerId) {
      const crossed = drag.drawing && this.isLive() ? this.findHits(drag).map(({ item }) => item) : [];
      if (drag.drawing || drag.cancelled) {
        swallowClick(this.picture.svg, this.signal);
      }
      this.end(crossed);
    }
  }

  /** Cancel the drag without running any action, and ignore the pointer until it is released. */
  private cancel(): void {
    const { drag } = this;
    this.end([]);
    if (drag) {
      this.drag = { ...drag, drawing: false, cancelled: true };
    }
  }

  /** Clear the drag and, if a line was being drawn, call `onEnd` with `crossed`. */
  private end(crossed: MarkItem[]): void {
    const wasDrawing = this.drawing;
    this.reset();
    if (wasDrawing) {
      this.onEnd(crossed);
    }
  }

  /** Forget the drag, remove its listeners and erase the line. */
  private reset(): void {
    this.drag?.listeners.abort();
    this.drag = null;
    this.layer.replaceChildren();
    this.picture.svg.classList.remove('nl-draws');
  }

  /** Return the marks with a cross action that the dragged line intersects, each with one intersection. */
  private findHits({ from, to }: Drag): Hit[] {
    return this.targets.flatMap(item => {
      for (const polyline of screenPolylines(item)) {
        for (let i = 1; i < polyline.length; i++) {
          const point = intersectSegments(from, to, polyline[i - 1], polyline[i]);
          if (point) {
            return [{ item, polyline, point }];
          }
        }
      }
      return [];
    });
  }

  /** Draw the dragged line, highlight the paths that it crosses, and call `onDraw`. */
  private draw(): void {
    const { drag, layer } = this;
    const toLocal = layer.getScreenCTM()?.inverse();
    if (!drag || !toLocal) {
      return;
    }
    const hits = this.findHits(drag);
    /** Return a viewport point as "x y" in the layer's coordinates. */
    const formatPoint = ([x, y]: Point): string => {
      const { x: px, y: py } = new DOMPoint(x, y).matrixTransform(toLocal);
      return `${formatNumber(px)} ${formatNumber(py)}`;
    };
    const pathData = (polyline: Point[]): string => `M${polyline.map(formatPoint).join('L')}`;
    layer.replaceChildren(
      ...hits.map(({ polyline }) => s('path', { class: 'nl-crossed', d: pathData(polyline) })),
      s('path', { class: 'wall', d: pathData([drag.from, drag.to]) }),
      ...hits.map(({ point }) => s('circle', { class: 'nl-crossed-at', r: 4.5, transform: `translate(${formatPoint(point)})` }))
    );
    // Put the tooltip at the upper end, so that it does not cover the line.
    const upper = drag.from[1] < drag.to[1] - MIN_RISE ? drag.from : drag.to;
    this.onDraw(hits.map(({ item }) => item), ...upper);
  }
}
