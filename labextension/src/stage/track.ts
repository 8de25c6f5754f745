// Draws the scrubber's track: publishes as bars, notable events as signs on stems, and idle time as zigzags.

import { formatNumber, printable, s } from './dom';
import { GAP_WIDTH, type Timeline } from './timeline';
import type { Band, Sign } from './wire';

const BASELINE_Y = 50;
const PITCH = 4; // distance between two bars
const MIN_SIGN_DISTANCE = 13;
const BAND_TOP = 59;
const BAND_HEIGHT = 17;

/** Format seconds as "1.5 s", "42 s" or, from two minutes on, "3 min". */
export function formatDuration(seconds: number): string {
  if (seconds >= 120) {
    return `${Math.round(seconds / 60)} min`;
  }
  return seconds >= 10 ? `${Math.round(seconds)} s` : `${seconds.toFixed(1)} s`;
}

/** Return the track's SVG elements. Bars, ticks, bands and signs have their time as `data-t`, gaps as `data-gap`. */
export function drawTrack(timeline: Timeline): SVGElement[] {
  const signs = placeSigns(timeline);
  const stems = signs.map(({ x }) => x);
  return [
    drawBaseline(timeline.width),
    ...drawTicks(timeline),
    ...drawBars(timeline, stems),
    ...drawGaps(timeline),
    ...drawBands(timeline),
    ...signs.map(({ sign, x }, i) => drawSign(sign, x, Math.min(stems[i + 1] ?? timeline.width, timeline.nextGapX(x))))
  ];
}

/** Put a track's elements into `layer`. Bars and ticks that look the same are kept, because styling hundreds anew drops frames. */
export function showTrack(layer: Element, parts: SVGElement[]): void {
  const shapeOf = (el: Element): string => `${el.getAttribute('x')} ${el.getAttribute('y')} ${el.getAttribute('height')}`;
  const bars = new Map([...layer.children].filter(el => el.tagName === 'rect').map(el => [shapeOf(el), el]));
  const wanted = parts.map(part => {
    const bar = bars.get(shapeOf(part));
    bar?.setAttribute('data-t', part.getAttribute('data-t') ?? '');
    return bar ?? part;
  });
  const kept = new Set(wanted);
  [...layer.children].filter(el => !kept.has(el)).forEach(el => el.remove());
  let next = layer.firstElementChild;
  for (const el of wanted) {
    if (el === next) {
      next = el.nextElementSibling;
    } else {
      layer.insertBefore(el, next);
    }
  }
}

/** Return the horizontal line of a track of this width. */
export function drawBaseline(width: number): SVGElement {
  return s('path', { d: `M0 ${BASELINE_Y}.5H${formatNumber(width)}`, class: 'edge line' });
}

/** Return the signs to draw, each with its x; of signs that would overlap, only the newest. */
function placeSigns(timeline: Timeline): { sign: Sign; x: number }[] {
  const placed: { sign: Sign; x: number }[] = [];
  for (const sign of timeline.track.signs) {
    const x = timeline.xAt(sign.t);
    const last = placed[placed.length - 1];
    if (last && x - last.x < MIN_SIGN_DISTANCE) {
      last.sign = sign;
    } else {
      placed.push({ sign, x });
    }
  }
  return placed;
}

/** Return the publish bars, except those too close to a stem. Height is logarithmic: 5 for one message, 14 for 1000. */
function drawBars(timeline: Timeline, stems: number[]): SVGElement[] {
  const barByX = new Map<number, { t: number; count: number }>();
  for (const [, t, count] of timeline.track.pubs) {
    const x = Math.round(timeline.xAt(t) / PITCH) * PITCH;
    const bar = barByX.get(x);
    if (bar) {
      bar.count += count;
    } else {
      barByX.set(x, { t, count });
    }
  }
  return [...barByX]
    .filter(([x]) => stems.every(stem => Math.abs(stem - x) >= 5))
    .map(([x, { t, count }]) => {
      const height = Math.min(14, 5 + 3 * Math.log10(Math.max(1, count)));
      const box = { x: formatNumber(x - 1), y: formatNumber(BASELINE_Y - height), width: 2, height: formatNumber(height) };
      return s('rect', { ...box, class: 'fill ink3', 'data-t': t });
    });
}

/** Return a short tick below the baseline for each beat (a delivery, ack, drop or RAFT activity). */
function drawTicks(timeline: Timeline): SVGElement[] {
  const timeByX = new Map((timeline.track.beats ?? []).map(([, t]) => [Math.round(timeline.xAt(t) / PITCH) * PITCH, t]));
  return [...timeByX].map(([x, t]) => s('rect', { x: formatNumber(x - 0.5), y: BASELINE_Y + 2, width: 1, height: 3, class: 'fill ink3', 'data-t': t }));
}

/** Return a clickable zigzag, labelled with its duration, for each collapsed gap. */
function drawGaps(timeline: Timeline): SVGElement[] {
  return timeline.segments
    .filter(({ idle }) => idle)
    .map(({ t0, t1, x0 }) =>
      s(
        'g',
        { class: 'nl-idle', 'data-gap': t0, transform: `translate(${formatNumber(x0)} 0)` },
        s('rect', { x: 0, y: 28, width: GAP_WIDTH, height: 32, class: 'nl-hit' }),
        s('rect', { x: 0, y: BASELINE_Y - 2, width: GAP_WIDTH, height: 5, class: 'fill panel' }),
        s('path', { d: `M0 ${BASELINE_Y}.5l4 -4l6 8l6 -8l6 8l6 -8l6 8l6 -8l4 4`, class: 'edge ink3 round' }),
        s('text', { x: GAP_WIDTH / 2, y: 42, class: 't12 middle nl-ink3' }, formatDuration(t1 - t0))
      )
    );
}

/** Return a band for each period with a leader, with the longest label that fits. */
function drawBands(timeline: Timeline): SVGElement[] {
  const bands = timeline.track.bands ?? [];
  return bands.map((band, i) => {
    const x0 = timeline.xAt(band.t0);
    const x1 = Math.max(x0 + 2, timeline.xAt(band.t1 ?? timeline.track.t1));
    const label = [band.text, band.name].find(text => text.length * 6.6 + 14 <= x1 - x0);
    return s(
      'g',
      { class: 'nl-band', 'data-t': band.t0, 'data-band': i },
      s('rect', { x: formatNumber(x0), y: BAND_TOP, width: formatNumber(x1 - x0), height: BAND_HEIGHT, rx: 4, class: `fill ${band.term % 2 ? 'odd' : 'even'}` }),
      ...(label ? [s('text', { x: formatNumber(x0 + 7), y: BAND_TOP + 12.5, class: 't12 nl-ink2' }, printable(label))] : [])
    );
  });
}

/** Return the leader band at `x`, if there is one. */
export function bandAt(timeline: Timeline, x: number): Band | undefined {
  return timeline.track.bands?.find(({ t0, t1 }) => x >= timeline.xAt(t0) && x <= timeline.xAt(t1 ?? timeline.track.t1));
}

const GLYPHS: Record<string, { d: string; class?: string; 'stroke-width'?: number | string; 'stroke-dasharray'?: string }> = {
  '✓': { d: 'M-4 26l2.8 3l5 -6' },
  '✕': { d: 'M-3.2 22.8l6.4 6.4m0 -6.4l-6.4 6.4' },
  '↑': { d: 'M0 30v-8m-3.2 3.2l3.2 -3.2l3.2 3.2' },
  '‖': { d: 'M-2 22.5v7m4 -7v7', 'stroke-width': 2 },
  '▶': { d: 'M-2.6 22.4V29.6L3.6 26Z', class: 'fill ink2' },
  '↓': { d: 'M0 22v8m-3.2 -3.2l3.2 3.2l3.2 -3.2' },
  '┇': { d: 'M0 20.5V31.5', 'stroke-width': 2.5, 'stroke-dasharray': '2.6 1.7' },
  '┆': { d: 'M0 20.5V31.5', 'stroke-width': 1.5, 'stroke-dasharray': '1.5 1.5' },
  '=': { d: 'M-3.6 24.4h7.2m-7.2 3.4h7.2' },
  '◎': {
    d: 'M-4.2 26a4.2 4.2 0 1 0 8.4 0a4.2 4.2 0 1 0 -8.4 0M-2 26a2 2 0 1 0 4 0a2 2 0 1 0 -4 0',
    'stroke-width': 1
  }
};

/** Return the path, centred on (0, 26), and the extra attributes that draw a sign character; null if unknown. */
export function glyphPath(sign: string): { d: string; attrs: Record<string, string | number> } | null {
  const glyph = GLYPHS[sign];
  if (!glyph) {
    return null;
  }
  const { d, class: _, ...attrs } = glyph;
  return { d, attrs: glyph.class ? { ...attrs, class: 'nl-solid' } : attrs };
}

/** Return a sign on its stem at `x`, with its name if that fits before `nextX`. */
function drawSign({ glyph, name, t }: Sign, x: number, nextX: number): SVGElement {
  const shape = GLYPHS[glyph];
  const parts: SVGElement[] = [
    shape
      ? s('path', { class: 'edge ink2 round', 'stroke-width': 1.5, ...shape })
      : s('text', { y: 30, class: 't12 w6 middle nl-ink2' }, printable(glyph.slice(0, 2))),
    s('path', { d: `M0 33V${BASELINE_Y}`, class: 'edge line' })
  ];
  if (name && x + 8 + name.length * 7 <= nextX - 4) {
    parts.push(s('text', { x: 8, y: 30, class: 't12 nl-ink3' }, printable(name)));
  }
  return s('g', { class: 'nl-sign', 'data-t': t, transform: `translate(${formatNumber(x)} 0)` }, ...parts);
}
