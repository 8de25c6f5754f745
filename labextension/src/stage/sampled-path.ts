// An SVG path sampled into points, for moving a dot along it without querying the browser.

import { s } from './dom';

const SAMPLE_STEP = 4; // units between two sampled points
const MAX_SEGMENTS = 200; // per path
const CACHE_SIZE = 200; // paths

const cache = new Map<string, SampledPath>();

/**
 * A path's length and sampled points. The browser is queried once per path, not once per frame, because each query
 * forces a layout of all pending changes (measured: a fifth of the time of a busy picture).
 */
export class SampledPath {
  readonly length: number;
  private points: [number, number][] = [];

  private constructor(d: string) {
    const path = s('path', { d });
    this.length = path.getTotalLength();
    const segments = Math.min(MAX_SEGMENTS, Math.max(1, Math.ceil(this.length / SAMPLE_STEP)));
    for (let i = 0; i <= segments; i++) {
      const { x, y } = path.getPointAtLength((this.length * i) / segments);
      this.points.push([x, y]);
    }
  }

  /** Return the sampled path for the path data `d`, from the cache if possible. */
  static get(d: string): SampledPath {
    let sampled = cache.get(d);
    if (!sampled) {
      sampled = new SampledPath(d);
      if (cache.size >= CACHE_SIZE) {
        cache.delete(cache.keys().next().value ?? '');
      }
      cache.set(d, sampled);
    }
    return sampled;
  }

  /** Return the point at `distance` units along the path, clamped to its ends. */
  pointAt(distance: number): [number, number] {
    const last = this.points.length - 1;
    const position = this.length ? Math.min(1, Math.max(0, distance / this.length)) * last : 0;
    const i = Math.min(Math.floor(position), last - 1);
    const [x0, y0] = this.points[i];
    const [x1, y1] = this.points[i + 1];
    return [x0 + (x1 - x0) * (position - i), y0 + (y1 - y0) * (position - i)];
  }
}
