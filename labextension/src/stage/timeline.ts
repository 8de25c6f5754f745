// Maps tape time to x on the scrubber's track and back. Idle gaps are collapsed to a fixed width.

import type { Track } from './wire';

export const GAP_WIDTH = 44; // of a collapsed gap

/** A time range and the x range to which it maps linearly; `idle` if it is a collapsed gap. */
interface Segment {
  t0: number;
  t1: number;
  x0: number;
  x1: number;
  idle: boolean;
}

/** Return the idle periods of a track that are longer than two seconds and than three times the median interval. */
function findGaps(track: Track): [t0: number, t1: number][] {
  const beats = track.beats ?? [];
  const times = [...track.pubs, ...beats].map(([, t]) => t).concat(track.signs.map(({ t }) => t)).sort((a, b) => a - b);
  const intervals = times.slice(1).map((t, i) => t - times[i]);
  const median = [...intervals].sort((a, b) => a - b)[intervals.length >> 1] ?? 0;
  const minGap = Math.max(2, 3 * median);
  const points = [track.t0, ...times, track.t1];
  return points
    .slice(1)
    .map((t, i): [number, number] => [points[i], t])
    .filter(([a, b]) => b - a > minGap);
}

/** The piecewise linear scale of a track. */
export class Timeline {
  readonly segments: Segment[] = [];
  private samples: [t: number, n: number][]; // events whose time is known, in order of time

  /** `expandedGaps` has the start times of the gaps that are shown to scale. */
  constructor(
    readonly track: Track,
    readonly width: number,
    expandedGaps: Set<number>
  ) {
    const end = Math.max(track.t1, track.t0 + 0.001);
    // Collapsed gaps may take half of the width at most, so only the longest are collapsed.
    const gaps = findGaps(track)
      .filter(([a]) => !expandedGaps.has(a))
      .sort((a, b) => b[1] - b[0] - (a[1] - a[0]))
      .slice(0, Math.max(0, Math.floor((width * 0.5) / GAP_WIDTH)))
      .sort((a, b) => a[0] - b[0]);
    const idle = gaps.reduce((sum, [a, b]) => sum + b - a, 0);
    const scale = (width - gaps.length * GAP_WIDTH) / Math.max(0.001, end - track.t0 - idle);
    let t0 = track.t0;
    let x0 = 0;
    /** Append a segment that ends at time `t1`. */
    const addSegment = (t1: number, segmentWidth: number, collapsed: boolean): void => {
      this.segments.push({ t0, t1, x0, x1: x0 + segmentWidth, idle: collapsed });
      t0 = t1;
      x0 += segmentWidth;
    };
    for (const [a, b] of gaps) {
      if (a > t0) {
        addSegment(a, (a - t0) * scale, false);
      }
      addSegment(Math.min(b, end), GAP_WIDTH, true);
    }
    if (end > t0) {
      addSegment(end, (end - t0) * scale, false);
    }
    this.samples = [...track.pubs, ...(track.beats ?? [])].map(([n, t]): [number, number] => [t, n]);
    this.samples.push(...track.signs.map(({ n, t }): [number, number] => [t, n]), [track.t1, track.head]);
    this.samples.sort((a, b) => a[0] - b[0] || a[1] - b[1]);
  }

  /** Return the x of tape time `t`, clamped to the track. */
  xAt(t: number): number {
    for (const { t0, t1, x0, x1 } of this.segments) {
      if (t <= t1) {
        return x0 + (x1 - x0) * Math.max(0, Math.min(1, (t - t0) / (t1 - t0 || 1)));
      }
    }
    return this.width;
  }

  /** Return the tape time at `x`, clamped to the track. */
  timeAt(x: number): number {
    for (const { t0, t1, x0, x1 } of this.segments) {
      if (x <= x1) {
        return t0 + (t1 - t0) * Math.max(0, (x - x0) / (x1 - x0 || 1));
      }
    }
    return this.track.t1;
  }

  /** Return the number of the newest event at time `t`, interpolated between the known events. */
  eventAt(t: number): number {
    let [t0, n0] = [this.track.t0, this.track.n0 ?? 0];
    for (const [t1, n1] of this.samples) {
      if (t1 > t) {
        return Math.max(0, Math.floor(n0 + Math.max(0, (t - t0) / (t1 - t0 || 1)) * (n1 - n0)));
      }
      if (n1 >= n0) {
        [t0, n0] = [t1, n1];
      }
    }
    return n0;
  }

  /** Return the left edge of the first collapsed gap that ends after `x`, or Infinity; a sign's name must end before it. */
  nextGapX(x: number): number {
    return this.segments.find(({ idle, x1 }) => idle && x1 > x)?.x0 ?? Infinity;
  }

  /** Return the collapsed gap at `x`, if there is one. */
  gapAt(x: number): Segment | undefined {
    return this.segments.find(({ idle, x0, x1 }) => idle && x > x0 && x < x1);
  }
}
