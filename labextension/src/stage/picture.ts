// The picture of a view: its keyed marks, its flights, and the rings around marks.

import { AnimationClock } from './clock';
import { formatNumber, h, s, setText } from './dom';
import { Flights } from './flights';
import { isInteractive, Layer, TRANSITION_MS, type MarkItem, type RenderContext } from './marks';
import { drawRings, type Ring } from './rings';
import { Timers } from './timers';
import { Timetable } from './timetable';
import type { Delta, Flight, Mark, SceneInfo } from './wire';
import { Zoom } from './zoom';

const MAX_FADING_MARKS = 4; // a delta that removes more marks replaces a part of the picture
const MAX_ANIMATED_MARKS = 300; // a delta that sets more marks is applied without transitions
const SHRINK_DELAY_MS = 2000;
const MAX_SHRINK = 0.7; // a scene that falls below this share of its height is resized at once

/**
 * Return whether the mark `key` is the selection, a part of it, or contains it; false for an empty selection. Mirrors
 * `matches_selection` in natslab/views/_contract.py: the key of a part continues after a `/` or `@`.
 */
export function matchesSelection(selection: string, key: string): boolean {
  const [shorter, longer] = selection.length < key.length ? [selection, key] : [key, selection];
  return shorter !== '' && longer.startsWith(shorter) && (shorter.length === longer.length || '/@'.includes(longer[shorter.length]));
}

/** The keys of the marks that explain the picture, which are never dimmed. */
const CAPTION_KEYS = new Set(['sentence', 'note']);

/** The main SVG of a stage, with its layers of marks, flights and rings, and its zoom. */
export class Picture {
  readonly el: HTMLElement;
  readonly svg = s('svg', { class: 'nl-picture', role: 'presentation' });
  readonly world = s('g', { class: 'nl-world' });
  readonly clock: AnimationClock;
  readonly context: RenderContext;
  readonly marks: Layer;
  readonly flights: Flights;
  readonly zoom: Zoom;
  /** True before the first scene and for a scene of another view or width, which appears without transitions. */
  skipTransitions = true;

  private bulkUpdate = false;
  private replacedAt = -Infinity; // ms
  private tallest = { height: 0, at: -Infinity }; // the height shown, and when a scene last had it (ms)
  private dimmed = false;
  private ringLayer = s('g', { class: 'nl-rings', 'aria-hidden': 'true' });
  private message = h('p', { class: 'nl-waiting' });

  /** `flightSpeed` returns the speed factor of flights: 1 is real time, and 0 means no animation. */
  constructor(
    { isVisible, isMotionReduced, flightSpeed }: Record<'isVisible' | 'isMotionReduced', () => boolean> & { flightSpeed: () => number },
    signal: AbortSignal
  ) {
    this.clock = new AnimationClock(isVisible);
    const canAnimate = (): boolean => !this.skipTransitions && !this.bulkUpdate && !isMotionReduced() && isVisible();
    const timetable = new Timetable();
    this.context = { clock: this.clock, timers: new Timers(this.clock), timetable, itemByKey: new Map(), itemByElement: new WeakMap(), canAnimate };
    const markLayer = s('g');
    const flightLayer = s('g', { class: 'nl-flights' });
    this.marks = new Layer(markLayer, this.context);
    this.flights = new Flights(flightLayer, this.clock, timetable, () => (canAnimate() ? flightSpeed() : 0));
    this.world.append(markLayer, flightLayer, this.ringLayer);
    this.svg.append(this.world);
    this.zoom = new Zoom(this.svg, this.world, signal);
    this.el = h('div', { class: 'nl-body' }, h('div', { class: 'nl-scroll' }, this.svg), this.message);
    signal.addEventListener('abort', () => this.clock.stop(), { once: true });
  }

  /** Show `text` in place of a picture; '' clears it. */
  setMessage(text: string): void {
    setText(this.message, text);
  }

  /**
   * Set the SVG's viewBox and aspect ratio from the scene's dimensions. With `steady`, a scene that has become a little
   * lower keeps its height for a moment: a picture that is scaled to fit would otherwise pulse with every message.
   */
  resize(info: SceneInfo, steady = false): void {
    const { width, top } = info;
    const now = performance.now();
    const { tallest } = this;
    const keepsHeight =
      steady && !this.skipTransitions && now - tallest.at < SHRINK_DELAY_MS && info.height < tallest.height && info.height > MAX_SHRINK * tallest.height;
    if (!keepsHeight) {
      this.tallest = { height: info.height, at: now };
    }
    const { height } = this.tallest;
    const viewBox = `0 ${formatNumber(top)} ${formatNumber(width)} ${formatNumber(Math.max(40, height - top))}`;
    if (this.svg.getAttribute('viewBox') !== viewBox) {
      this.svg.setAttribute('viewBox', viewBox);
      this.svg.style.setProperty('--ratio', (width / Math.max(40, height - top)).toFixed(4));
    }
  }

  /** If the picture scrolls, bring the first section below its drawing into the upper two thirds. */
  revealFirstSection(): void {
    const frame = this.svg.parentElement;
    const rule = this.world.querySelector(':scope > g > [data-key$="/rule"]');
    if (frame && rule) {
      frame.scrollTop += Math.max(0, rule.getBoundingClientRect().top - frame.getBoundingClientRect().top - 0.6 * frame.clientHeight);
    }
  }

  /** Replace all marks. */
  setMarks(marks: Mark[]): void {
    this.marks.replace(marks);
  }

  /** Remove, add, update and reorder marks as a delta specifies. */
  applyDelta({ set = [], del = [], order }: Delta): void {
    // Replacements in quick succession would fade into a blur, and slow the browser down.
    const replaces = del.length > MAX_FADING_MARKS;
    this.bulkUpdate = set.length > MAX_ANIMATED_MARKS || (replaces && performance.now() - this.replacedAt < 2 * TRANSITION_MS);
    this.replacedAt = replaces ? performance.now() : this.replacedAt;
    del.forEach(key => this.marks.remove(key));
    set.forEach(mark => this.marks.put(mark));
    if (order) {
      this.marks.arrange(order);
    }
    this.bulkUpdate = false;
  }

  /** Dim the marks that fail `keepMark` (never captions) and the flights that fail `keepFlight`; null dims nothing. */
  dim(keepMark: ((item: MarkItem) => boolean) | null, keepFlight: ((flight: Flight) => boolean) | null): void {
    if (keepMark || this.dimmed) {
      this.marks.dim(keepMark && (item => CAPTION_KEYS.has(item.key) || keepMark(item)));
      this.flights.dim(keepFlight);
    }
    this.dimmed = keepMark !== null;
  }

  /** Replace the rings around marks. */
  setRings(rings: Ring[]): void {
    if (rings.length || this.ringLayer.firstChild) {
      drawRings(this.ringLayer, rings);
    }
  }

  /** Whether any ring is drawn. */
  get hasRings(): boolean {
    return this.ringLayer.firstChild !== null;
  }

  /** Return the outermost marks that match a selection; text marks count only if their key matches exactly. */
  selectedItems(selection: string): MarkItem[] {
    const isSelected = ({ key, mark }: MarkItem): boolean => matchesSelection(selection, key) && (mark.kind !== 'text' || key === selection);
    const items = [...this.context.itemByKey.values()].filter(item => isSelected(item) && !(item.parent.group && isSelected(item.parent.group)));
    // If the selected entity has a mark of its own, leave out its non-interactive parts.
    return items.some(({ key }) => key === selection) ? items.filter(item => item.key === selection || isInteractive(item.mark)) : items;
  }

  /** Return the flight whose dot contains `target`, or null. */
  flightAt(target: Element): Flight | null {
    const el = target.closest('.nl-flights > g');
    return el && this.flights.get(el);
  }

  /** Return the innermost interactive mark that contains the element `from`, or null. */
  markAt(from: Element | null): MarkItem | null {
    for (let el = from; el && el !== this.svg; el = el.parentElement) {
      const item = this.context.itemByElement.get(el);
      if (item && isInteractive(item.mark)) {
        return item;
      }
    }
    return null;
  }

  /** Return the interactive mark under the pointer or within 10 px of it (for touch), or null. */
  markNear({ target, clientX, clientY }: MouseEvent): MarkItem | null {
    const item = this.markAt(target as Element);
    if (item) {
      return item;
    }
    const root = this.svg.getRootNode() as Document | ShadowRoot;
    for (const distance of [5, 10]) {
      for (const [dx, dy] of [[0, -distance], [0, distance], [-distance, 0], [distance, 0]]) {
        const el = root.elementFromPoint(clientX + dx, clientY + dy);
        const nearby = this.world.contains(el) ? this.markAt(el) : null;
        if (nearby) {
          return nearby;
        }
      }
    }
    return null;
  }
}
