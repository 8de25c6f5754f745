// The scrubber: playback controls, and a track that summarises the tape and seeks in it.

import { createIcon, formatNumber, h, printable, s, setText } from './dom';
import { Timeline } from './timeline';
import { bandAt, drawBaseline, drawTrack, formatDuration, showTrack } from './track';
import type { Burst, Cursor, Mode, ToKernel, Track } from './wire';

export const SPEEDS = [1, 1 / 2, 1 / 5, 1 / 10, 1 / 20, 1 / 50, 1 / 100, 1 / 200, 1 / 500, 1 / 1000];

const PLAY_ICON = 'M5.5 2.8V13.2L14 8Z';
const PAUSE_ICON = 'M4.5 3v10M11.5 3v10';
const REWIND_ICON = 'M6.2 1.5V8.5L0.8 5ZM11.7 1.5V8.5L6.3 5Z';
type PillState = Mode | 'ended' | 'recorded';
const PILL_LABELS: Record<PillState, string> = { live: 'LIVE', paused: 'PAUSED', replay: 'REPLAY', ended: 'ENDED', recorded: 'RECORDED' };

/** Format tape seconds as mm:ss.mmm. */
export function formatClock(t: number): string {
  const ms = Math.max(0, Math.round(t * 1000));
  const pad2 = (n: number): string => String(n).padStart(2, '0');
  const millis = String(ms % 1000).padStart(3, '0');
  return `${pad2(Math.floor(ms / 60000))}:${pad2(Math.floor(ms / 1000) % 60)}.${millis}`;
}

/** Format a playback speed, e.g. "1×" or "1/20×". */
function formatSpeed(speed: number): string {
  return speed >= 1 ? `${formatNumber(speed)}×` : `1/${Math.round(1 / speed)}×`;
}

/** The bar with the play button, the mode pill, the clock, the track and the speed buttons. */
export class Scrubber {
  readonly el: HTMLElement;
  /** Called while the pointer is over the track, with a tooltip text and its viewport position. */
  onTooltip: (text: string, x: number, y: number) => void = () => undefined;
  onTooltipEnd: () => void = () => undefined;
  cursor: Cursor | null = null;

  private playButton = h('button', { type: 'button', class: 'nl-play' });
  private pill = h('button', { type: 'button', class: 'nl-pill' });
  private pillLabel = h('span');
  private time = h('span', { class: 'nl-time' });
  private lagLabel = h('span', { class: 'nl-behind' });
  private svg = s('svg', { class: 'nl-track-picture', 'aria-hidden': 'true', focusable: 'false' });
  private trackLayer = s('g');
  private playhead = s('g', { class: 'nl-playhead' });
  private slider = h('div', {
    class: 'nl-track',
    role: 'slider',
    tabindex: 0,
    'aria-label': 'Tape',
    'aria-valuemin': 0
  });
  private slower = h('button', { type: 'button', class: 'nl-key', 'aria-label': 'slower' }, '[');
  private faster = h('button', { type: 'button', class: 'nl-key', 'aria-label': 'faster' }, ']');
  private speedLabel = h('span', { class: 'nl-speed' }, '1×');
  private slowButton = h('button', { type: 'button', class: 'nl-slow', hidden: true }, 'slow motion ', h('kbd', { class: 'nl-key' }, 'B'));
  private track: Track | null = null;
  private timeline: Timeline | null = null;
  private expandedGaps = new Set<number>(); // start times of the idle gaps shown to scale
  private width = 560;
  private isShown = true; // a stage at the simple level hides it
  private dragTime: number | null = null; // tape time under the dragging pointer
  private fadedAfter = Infinity; // tape time after which the track is drawn faint
  private lastSeekAt = 0; // ms
  private lastSeekEvent = -1; // the event that this drag requested last
  private seekTimer = 0;

  constructor(
    private send: (message: ToKernel) => void,
    signal: AbortSignal
  ) {
    this.pill.append(h('span', { class: 'nl-pill-sign' }), this.pillLabel);
    this.svg.append(this.trackLayer, this.playhead);
    this.playhead.append(
      s('path', { d: 'M0 18V54', class: 'edge ink', 'stroke-width': 2 }),
      s('path', { d: 'M-5 15h10v6l-5 5l-5 -5z', class: 'fill edge ink round' })
    );
    this.slider.append(this.svg);
    this.el = h(
      'div',
      { class: 'nl-scrubber' },
      this.playButton,
      h('div', { class: 'nl-where' }, this.pill, h('span', { class: 'nl-times' }, this.time, this.lagLabel)),
      this.slider,
      h('div', { class: 'nl-paces' }, h('div', { class: 'nl-speeds' }, this.slower, this.speedLabel, this.faster), this.slowButton)
    );
    const options = { signal };
    this.playButton.addEventListener('click', () => this.togglePause(), options);
    this.pill.addEventListener('click', () => this.goLive(), options);
    this.slower.addEventListener('click', () => this.changeSpeed(1), options);
    this.faster.addEventListener('click', () => this.changeSpeed(-1), options);
    this.slowButton.addEventListener('click', () => this.playSlowMotion(), options);
    this.slider.addEventListener('pointerdown', event => this.handlePointerDown(event), options);
    this.slider.addEventListener('pointermove', event => this.handlePointerMove(event), options);
    this.slider.addEventListener('pointerup', event => this.handlePointerUp(event), options);
    this.slider.addEventListener('pointercancel', event => this.handlePointerUp(event), options);
    this.slider.addEventListener('pointerleave', () => this.onTooltipEnd(), options);
    signal.addEventListener('abort', () => clearTimeout(this.seekTimer), { once: true });
    this.layout();
  }

  /** Ask the kernel to pause or, if paused, to resume: as a replay, or live if already at the newest event. */
  togglePause(): void {
    const mode = this.cursor?.mode ?? 'live';
    if (mode !== 'paused') {
      this.send({ op: 'mode', mode: 'paused' });
    } else {
      const { n, head } = this.cursor ?? { n: 0, head: 0 };
      this.send({ op: 'mode', mode: n < head ? 'replay' : 'live' });
    }
  }

  /** Ask the kernel to switch to live mode, unless it is live already. */
  goLive(): void {
    if (this.cursor?.mode !== 'live') {
      this.send({ op: 'mode', mode: 'live' });
    }
  }

  /** Ask the kernel for the next slower (1) or faster (-1) speed, if there is one. */
  changeSpeed(by: 1 | -1): void {
    const current = this.cursor?.speed ?? 1;
    const nearest = SPEEDS.reduce((a, b) => (Math.abs(Math.log(b / current)) < Math.abs(Math.log(a / current)) ? b : a));
    const next = SPEEDS[SPEEDS.indexOf(nearest) + by];
    if (next !== undefined) {
      this.send({ op: 'speed', speed: next });
    }
  }

  /** Ask the kernel to replay the offered burst in slow motion; does nothing if none is offered. */
  playSlowMotion(): void {
    if (!this.slowButton.hidden) {
      this.send({ op: 'slow', auto: false });
    }
  }

  /** Show the slow-motion button for `burst`; hide it for null, and in a recording. */
  offerBurst(burst: Burst | null): void {
    this.slowButton.hidden = !burst || this.cursor?.recorded === true;
    if (burst) {
      this.slowButton.title = `Slow motion of ${printable(burst.words)}`;
    }
  }

  /** Seconds between the displayed time and now. */
  get lag(): number {
    return this.lagAt(this.cursor?.t ?? 0);
  }

  /** Return the seconds between tape time `t` and now; 0 before the first cursor. */
  private lagAt(t: number): number {
    return this.cursor ? Math.max(0, Math.max(this.cursor.now, this.track?.t1 ?? 0) - t) : 0;
  }

  /** Store the cursor, and update the play button, mode pill, speed, playhead and slider from it. */
  show(cursor: Cursor): void {
    this.cursor = cursor;
    const { mode, t, speed } = cursor;
    const playing = mode !== 'paused';
    if (this.playButton.dataset.does !== String(playing)) {
      this.playButton.dataset.does = String(playing);
      const style = playing ? { 'stroke-width': 2.5 } : { class: 'nl-solid' };
      this.playButton.replaceChildren(createIcon(playing ? PAUSE_ICON : PLAY_ICON, 16, style));
      this.playButton.setAttribute('aria-label', playing ? 'pause' : 'resume');
    }
    const liveState = cursor.recorded ? 'recorded' : cursor.over ? 'ended' : 'live';
    const state: PillState = mode === 'live' ? liveState : mode;
    if (this.pill.dataset.mode !== state) {
      this.pill.dataset.mode = state;
      setText(this.pillLabel, PILL_LABELS[state]);
      const sign = this.pill.firstElementChild as HTMLElement;
      sign.replaceChildren(
        ...(mode === 'paused' ? [createIcon('M2 1.5v7M6.5 1.5v7', 10, { 'stroke-width': 2 })] : []),
        ...(mode === 'replay' ? [createIcon(REWIND_ICON, 12, { class: 'nl-solid' })] : [])
      );
      const endTitle = {
        live: 'The latest state',
        ended: cursor.foreign ? 'This NATS is detached' : 'The lab of this view has ended',
        recorded: 'The end of a recording'
      }[state as string];
      const backLabel = liveState === 'live' ? 'back to live' : 'to the end';
      this.pill.title = endTitle ?? `${backLabel[0].toUpperCase()}${backLabel.slice(1)} (L)`;
      this.pill.setAttribute('aria-label', endTitle ? state : `${mode}: ${backLabel}`);
    }
    setText(this.speedLabel, formatSpeed(speed));
    // Time passes without events too; extend the track every half second.
    if (this.track && this.dragTime === null && cursor.now > this.track.t1 + 0.5) {
      this.track.t1 = cursor.now;
      this.layout();
    } else {
      this.updatePlayhead();
    }
    if (mode !== 'live' || !this.track) {
      this.slider.setAttribute('aria-valuenow', String(cursor.n));
      this.slider.setAttribute('aria-valuetext', `${formatClock(t)}, event ${cursor.n} of ${cursor.head}`);
    }
    this.slider.setAttribute('aria-valuemax', String(cursor.head));
  }

  /** Store the track and redraw it. */
  setTrack(track: Track): void {
    this.track = track;
    this.layout();
  }

  /** Redraw the track if it has appeared or its width has changed; `unit` is the pixels per unit. */
  resize(unit: number): void {
    const width = this.slider.clientWidth / unit;
    const isStale = !this.isShown || Math.abs(width - this.width) > 0.5;
    this.isShown = width > 0;
    if (this.isShown && isStale) {
      this.width = width;
      this.layout();
    }
  }

  /** Rebuild the timeline, redraw the track, and reposition the playhead, unless they are hidden. */
  private layout(): void {
    if (!this.isShown) {
      return;
    }
    const { track, width, expandedGaps } = this;
    const hasBands = Boolean(track?.bands?.length);
    this.el.classList.toggle('nl-led', hasBands);
    this.svg.setAttribute('viewBox', `0 0 ${formatNumber(width)} ${hasBands ? 88 : 68}`);
    this.timeline = track && new Timeline(track, width, expandedGaps);
    showTrack(this.trackLayer, this.timeline ? drawTrack(this.timeline) : [drawBaseline(width)]);
    this.fadedAfter = NaN; // kept bars may still be faded
    this.updatePlayhead();
  }

  /** Move the playhead, update the clock and the lag, and draw everything after the displayed time faint. */
  private updatePlayhead(): void {
    const { cursor } = this;
    if (!cursor) {
      return;
    }
    const live = cursor.mode === 'live' && this.dragTime === null;
    const t = this.dragTime ?? cursor.t;
    const x = live || !this.timeline ? this.width : this.timeline.xAt(t);
    this.playhead.setAttribute('transform', `translate(${formatNumber(x)} 0)`);
    setText(this.time, formatClock(t));
    const lag = this.lagAt(t);
    setText(this.lagLabel, !live && lag >= 0.05 ? `\u2212${lag >= 120 ? formatDuration(lag) : `${lag.toFixed(1)} s`}` : '');
    const fadedAfter = live ? Infinity : t + 1e-6;
    if (fadedAfter !== this.fadedAfter) {
      this.fadedAfter = fadedAfter;
      for (const part of this.trackLayer.querySelectorAll('[data-t]')) {
        part.classList.toggle('later', Number(part.getAttribute('data-t')) > fadedAfter);
      }
    }
  }

  // --- pointer input ---

  /** Return the pointer's x in track units, clamped to the track. */
  private pointerX(event: PointerEvent): number {
    const box = this.svg.getBoundingClientRect();
    const x = ((event.clientX - box.left) / (box.width || 1)) * this.width;
    return Math.max(0, Math.min(this.width, x));
  }

  /** Expand the idle gap under the pointer, or else start dragging the playhead and seek there. */
  private handlePointerDown(event: PointerEvent): void {
    const { timeline } = this;
    if (event.button !== 0 || !timeline) {
      return;
    }
    const gap = (event.target as Element).closest?.('.nl-idle');
    if (gap) {
      this.expandedGaps.add(Number(gap.getAttribute('data-gap')));
      this.layout();
      return;
    }
    this.slider.setPointerCapture(event.pointerId);
    this.dragTime = timeline.timeAt(this.pointerX(event));
    this.lastSeekEvent = -1;
    this.seek();
    this.updatePlayhead();
  }

  /** Show the tooltip for the position under the pointer and, while dragging, seek there. */
  private handlePointerMove(event: PointerEvent): void {
    const { timeline } = this;
    if (!timeline) {
      return;
    }
    const x = this.pointerX(event);
    const t = timeline.timeAt(x);
    const box = this.svg.getBoundingClientRect();
    const overBands = (event.clientY - box.top) / (box.height || 1) > 0.64;
    this.onTooltip(describePosition(timeline, t, x, overBands), box.left + (x / this.width) * box.width, box.top + box.height * 0.2);
    if (this.dragTime !== null) {
      this.dragTime = t;
      this.seek();
      this.updatePlayhead();
    }
  }

  /** End a drag with a final seek. */
  private handlePointerUp(event: PointerEvent): void {
    if (this.dragTime === null || !this.timeline) {
      return;
    }
    this.dragTime = this.timeline.timeAt(this.pointerX(event));
    this.updatePlayhead();
    this.seek(true);
    this.dragTime = null;
  }

  /** Send a seek to the dragged time, at most 20 times a second; the `final` one is never delayed. */
  private seek(final = false): void {
    const wait = this.lastSeekAt + 50 - performance.now();
    clearTimeout(this.seekTimer);
    if (wait > 0 && !final) {
      this.seekTimer = window.setTimeout(() => this.dragTime !== null && this.seek(), wait);
      return;
    }
    const n = this.dragTime === null || !this.timeline ? -1 : this.timeline.eventAt(this.dragTime);
    if (n >= 0 && n !== this.lastSeekEvent) {
      this.lastSeekAt = performance.now();
      this.lastSeekEvent = n;
      this.send({ op: 'seek', n });
    }
  }
}

/** Return the tooltip for track position `x` (tape time `t`): the band, idle gap, sign or message count there. */
function describePosition(timeline: Timeline, t: number, x: number, overBands: boolean): string {
  const { signs, pubs } = timeline.track;
  const band = overBands ? bandAt(timeline, x) : undefined;
  if (band) {
    return `${formatClock(t)}  ${printable(band.text)}`;
  }
  const gap = timeline.gapAt(x);
  if (gap) {
    return `no events for ${formatDuration(gap.t1 - gap.t0)}; click to show this gap to scale`;
  }
  const sign = signs.find(candidate => Math.abs(timeline.xAt(candidate.t) - x) < 6);
  if (sign) {
    return `${formatClock(sign.t)}  ${sign.glyph} ${printable(sign.text ?? '')}`.trim();
  }
  const nearby = pubs.filter(([, time]) => Math.abs(timeline.xAt(time) - x) < 3);
  const count = nearby.reduce((sum, [, , size]) => sum + size, 0);
  return formatClock(t) + (count ? `  ${count} message${count === 1 ? '' : 's'}` : '');
}
