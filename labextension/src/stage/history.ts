// A mark's history as a bar in the inspector: its states over time, and its instantaneous events.

import { formatNumber, h, printable, s, safeClasses, toNumber } from './dom';
import { formatDuration } from './track';
import type { Mark } from './wire';

type History = NonNullable<Mark['life']>;

const WIDTH = 420;
const BAR_Y = 16; // centre of the bar

/** Return the SVG bar and a list with one row per history entry; an empty array for an empty history. */
export function drawHistory(history: History): Element[] {
  if (!history.length) {
    return [];
  }
  const start = Math.min(...history.map(([t0]) => toNumber(t0)));
  const end = Math.max(start + 0.001, ...history.map(([, t1]) => toNumber(t1)));
  const x = (t: number): number => 6 + ((toNumber(t) - start) / (end - start)) * (WIDTH - 12);
  const parts = history.map(([t0, t1, classes]) => {
    const names = safeClasses(classes);
    if (toNumber(t1) <= toNumber(t0)) {
      return s('circle', { cx: formatNumber(x(t0)), cy: BAR_Y, r: 5.5, class: `halo fill ${names}` });
    }
    const width = Math.max(2, x(t1) - x(t0));
    return s('rect', { x: formatNumber(x(t0)), y: BAR_Y - 5, width: formatNumber(width), height: 10, rx: 2, class: `fill ${names}` });
  });
  // Draw instants on top of intervals.
  parts.sort((a, b) => Number(a.tagName === 'circle') - Number(b.tagName === 'circle'));
  const line = s('path', { d: `M6 ${BAR_Y}H${WIDTH - 6}`, class: 'edge line' });
  const picture = s('svg', { viewBox: `0 0 ${WIDTH} 32`, 'aria-hidden': 'true' }, line, ...parts);
  const rows = history.map(([t0, t1, classes, text]) =>
    h(
      'li',
      {},
      s('svg', { viewBox: '0 0 12 12', 'aria-hidden': 'true' }, s('circle', { cx: 6, cy: 6, r: 5, class: `fill ${safeClasses(classes)}` })),
      h('span', { class: 'nl-when' }, `+${formatDuration(toNumber(t0) - start)}`),
      h('span', {}, printable(text) + (toNumber(t1) > toNumber(t0) ? `, for ${formatDuration(toNumber(t1) - toNumber(t0))}` : ''))
    )
  );
  return [picture, h('ol', {}, ...rows)];
}
