// Geometry of SVG paths with absolute commands, as natslab.drawing.shapes writes them.

import { formatNumber } from './dom';

export type Point = [x: number, y: number];

/** Return the point where segment a-b intersects segment c-d; null if they do not, or are parallel. */
export function intersectSegments([ax, ay]: Point, [bx, by]: Point, [cx, cy]: Point, [dx, dy]: Point): Point | null {
  const determinant = (bx - ax) * (dy - cy) - (by - ay) * (dx - cx);
  if (!determinant) {
    return null; // parallel
  }
  const t = ((cx - ax) * (dy - cy) - (cy - ay) * (dx - cx)) / determinant;
  const u = ((cx - ax) * (by - ay) - (cy - ay) * (bx - ax)) / determinant;
  return t >= 0 && t <= 1 && u >= 0 && u <= 1 ? [ax + t * (bx - ax), ay + t * (by - ay)] : null;
}

const NUMBER = /-?\d*\.?\d+(?:e-?\d+)?/g;
const ARGUMENT_COUNTS: Record<string, number> = { M: 2, L: 2, H: 1, V: 1, A: 7, C: 6, S: 4, Q: 4, T: 2, Z: 0 };

/** Return all numbers in a piece of path data. */
function parseNumbers(text: string): number[] {
  return (text.match(NUMBER) ?? []).map(Number);
}

/** Return a string that is equal for paths with the same commands, argument counts and arc flags. */
function pathSignature(d: string): string {
  return d.replace(/([A-Za-z])([^A-Za-z]*)/g, (_, command: string, rest: string) => {
    const values = parseNumbers(rest);
    const flags = command === 'A' ? values.filter((__, i) => i % 7 === 3 || i % 7 === 4).join('') : '';
    return command + values.length + flags + ' ';
  });
}

/** Return a function from progress `u` (0 to 1) to a path between two others; null if their commands differ. */
export function interpolatePath(from: string, to: string): ((u: number) => string) | null {
  if (pathSignature(from) !== pathSignature(to)) {
    return null;
  }
  const a = parseNumbers(from);
  const b = parseNumbers(to);
  // A number may lose its minus sign on the way, which may be all that separates it from the previous one.
  const separators = to.split(NUMBER).map((text, i) => text || (i ? ' ' : ''));
  return u => separators.map((text, i) => text + (i < b.length ? formatNumber(a[i] + (b[i] - a[i]) * u) : '')).join('');
}

/** Return the end point of each segment of a path, without control points. */
function pathPoints(d: string): [number, number][] {
  const points: [number, number][] = [];
  let x = 0;
  let y = 0;
  for (const [, command, rest] of d.matchAll(/([MLHVACSQTZ])([^MLHVACSQTZ]*)/g)) {
    const argCount = ARGUMENT_COUNTS[command];
    const args = parseNumbers(rest);
    for (let i = 0; argCount && i + argCount <= args.length; i += argCount) {
      if (command === 'H') {
        x = args[i];
      } else if (command === 'V') {
        y = args[i];
      } else {
        x = args[i + argCount - 2];
        y = args[i + argCount - 1];
      }
      points.push([x, y]);
    }
  }
  return points;
}

/** Return path data for an open arrowhead at the end of the path `d`; '' if it has fewer than two points. */
export function arrowHead(d: string): string {
  const points = pathPoints(d);
  if (points.length < 2) {
    return '';
  }
  const [x0, y0] = points[points.length - 2];
  const [x1, y1] = points[points.length - 1];
  const length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const ux = (x1 - x0) / length;
  const uy = (y1 - y0) / length;
  const wing = (side: number): string =>
    `${(x1 - 8 * ux - side * uy).toFixed(2)} ${(y1 - 8 * uy + side * ux).toFixed(2)}`;
  return `M${wing(4.5)}L${x1} ${y1}L${wing(-4.5)}`;
}
