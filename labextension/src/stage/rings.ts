// Rings around marks: the selection, the mark of the hovered table row, and the keyboard focus.

import { formatNumber, s } from './dom';
import type { MarkItem } from './marks';

const MAX_RINGS = 60;

export interface Ring {
  item: MarkItem;
  kind: 'selected' | 'pointed' | 'focus';
}

/** Replace the contents of `layer`, which lies above the marks, with the first MAX_RINGS of these rings. */
export function drawRings(layer: SVGGElement, rings: Ring[]): void {
  const toLocal = layer.getScreenCTM()?.inverse();
  if (!toLocal || !rings.length) {
    layer.replaceChildren();
    return;
  }
  // Read all boxes before writing anything: one layout pass, not one per ring.
  const boxes = rings.slice(0, MAX_RINGS).map(({ item, kind }) => {
    const el = item.el as SVGGraphicsElement;
    const matrix = el.getScreenCTM();
    const box = el.getBBox();
    if (!matrix || (!box.width && !box.height)) {
      return null;
    }
    const corner = new DOMPoint(box.x, box.y).matrixTransform(matrix).matrixTransform(toLocal);
    const scale = matrix.a / (toLocal.a ? 1 / toLocal.a : 1) || 1;
    const { mark } = item;
    const angular = mark.kind === 'rect' || (mark.kind === 'group' && mark.marks.some(part => part.kind === 'rect'));
    return { kind, angular, x: corner.x, y: corner.y, w: box.width * scale, h: box.height * scale, round: item.mark.kind === 'circle' };
  });
  const elements: SVGElement[] = [];
  for (const box of boxes) {
    if (!box) {
      continue;
    }
    const style = { class: `nl-ring nl-ring-${box.kind}` };
    const pad = box.kind === 'focus' ? 6 : 4.3;
    const nearlyRound = !box.angular && Math.abs(box.w - box.h) < 5 && box.w < 26;
    if (box.round || nearlyRound) {
      const r = Math.max(box.w, box.h) / 2 + pad;
      elements.push(s('circle', { ...style, cx: formatNumber(box.x + box.w / 2), cy: formatNumber(box.y + box.h / 2), r: formatNumber(r) }));
    } else {
      const size = { width: formatNumber(box.w + 2 * pad), height: formatNumber(box.h + 2 * pad), rx: 7 };
      elements.push(s('rect', { ...style, x: formatNumber(box.x - pad), y: formatNumber(box.y - pad), ...size }));
    }
  }
  layer.replaceChildren(...elements);
}
