// Flights: messages drawn as dots. Each travels along its path once, when it first appears, and then rests
// or, if it is paced, vanishes.

import type { AnimationClock } from './clock';
import { formatNumber, printable, s, safeClasses, setAttr, toNumber } from './dom';
import { TRANSITION_MS } from './marks';
import { SampledPath } from './sampled-path';
import type { Timetable } from './timetable';
import type { Flight } from './wire';

const MIN_TRAVEL_MS = 250; // the real duration is in the flight's title
const MAX_TRAVEL_MS = 600;
const MAX_SLOW_TRAVEL_MS = 4000; // in a slowed replay, and for `exact` flights
const SLOW_PACE = 1.25; // how much longer a paced flight takes in a slowed replay
const MAX_HEADWAY_MS = 120; // between paced dots; with more, a steady eight a second would queue up out of sight
const MAX_MOVING_DOTS = 60; // beyond this, new dots are placed without animation

/** A flight and the element that draws it. */
interface Dot {
  flight: Flight;
  el: SVGGElement;
  moving: boolean;
  removed: boolean;
}

/** The layer of flight dots, keyed like marks. */
export class Flights {
  private dots = new Map<string, Dot>();
  private dotByElement = new WeakMap<Element, Dot>();
  private movingCount = 0;

  /** `getSpeed` returns the current speed factor: 1 is real time, and 0 means no animation. */
  constructor(
    private el: SVGGElement,
    private clock: AnimationClock,
    private timetable: Timetable,
    private getSpeed: () => number
  ) {}

  /** Return the flight that a dot's element draws, or null. */
  get(el: Element): Flight | null {
    return this.dotByElement.get(el)?.flight ?? null;
  }

  /** Dim the flights for which `isHighlighted` is false; null undims all. */
  dim(isHighlighted: ((flight: Flight) => boolean) | null): void {
    for (const { el, flight } of this.dots.values()) {
      el.classList.toggle('nl-dim', isHighlighted !== null && !isHighlighted(flight));
    }
  }

  /** Show exactly these flights, removing all others. */
  replace(flights: Flight[]): void {
    const keep = new Set(flights.map(flight => flight.key));
    this.apply(flights, [...this.dots.keys()].filter(key => !keep.has(key)));
  }

  /** Add or update `flights`, fade out those in `removedKeys`, and animate the new ones unless there are too many. */
  apply(flights: Flight[], removedKeys: string[]): void {
    if (this.getSpeed() === 0) {
      this.timetable.clear();
    }
    for (const key of removedKeys) {
      const dot = this.dots.get(key);
      this.dots.delete(key);
      if (dot) {
        dot.removed = true;
        if (!dot.moving && !dot.flight.seconds) {
          this.fadeOut(dot);
        }
      }
    }
    const added: Dot[] = [];
    for (const flight of flights) {
      const existing = this.dots.get(flight.key);
      if (existing) {
        this.renderDot(existing, flight);
        if (!existing.moving) {
          moveDot(existing, toNumber(flight.x), toNumber(flight.y));
        }
      } else {
        const dot: Dot = { flight, el: s('g', { 'data-key': flight.key }), moving: false, removed: false };
        this.dotByElement.set(dot.el, dot);
        this.dots.set(flight.key, dot);
        this.renderDot(dot, flight);
        moveDot(dot, toNumber(flight.x), toNumber(flight.y));
        if (flight.seconds) {
          this.animatePaced(dot);
        } else {
          this.el.append(dot.el);
          added.push(dot);
        }
      }
    }
    if (added.length && added.length + this.movingCount <= MAX_MOVING_DOTS && this.getSpeed() > 0) {
      const groups = new Map<string, Dot[]>();
      for (const dot of added) {
        const name = dot.flight.group || `\u0000${dot.flight.key}`;
        groups.set(name, [...(groups.get(name) ?? []), dot]);
      }
      for (const group of groups.values()) {
        this.animateGroup(group);
      }
    }
  }

  /** Show a paced dot from its departure to its arrival, unless nothing may move. */
  private animatePaced(dot: Dot): void {
    const { flight, el } = dot;
    const speed = this.getSpeed();
    const duration = 1000 * toNumber(flight.seconds) * (speed < 1 ? SLOW_PACE : 1);
    const headway = Math.min(MAX_HEADWAY_MS, (duration * 2.2 * toNumber(flight.r ?? 8)) / (SampledPath.get(flight.d).length || 1));
    const departure = speed > 0 && this.movingCount < MAX_MOVING_DOTS ? this.timetable.book(flight, duration, headway, performance.now()) : null;
    if (departure === null) {
      return;
    }
    dot.moving = true;
    this.movingCount++;
    el.classList.add('nl-travels');
    this.clock.add(now => {
      if (now >= this.timetable.arrival(flight.key)) {
        dot.moving = false;
        this.movingCount--;
        el.remove();
      } else if (now >= departure) {
        const path = SampledPath.get(dot.flight.d);
        moveDot(dot, ...path.pointAt((path.length * (now - departure)) / duration));
        if (!el.parentNode) {
          this.el.append(el);
        }
      }
      return dot.moving;
    });
  }

  /** Animate the copies of one message along their paths, at one speed, so that they overlap until the paths split. */
  private animateGroup(group: Dot[]): void {
    const ends = group.map(({ flight }) => flight.t1 ?? flight.t0);
    const realMs = 1000 * (Math.max(...ends) - Math.min(...group.map(({ flight }) => flight.t0)));
    const speedFactor = this.getSpeed();
    const longest = speedFactor < 1 || group.some(({ flight }) => flight.exact) ? MAX_SLOW_TRAVEL_MS : MAX_TRAVEL_MS;
    const shortest = speedFactor < 0.2 ? 2 * MIN_TRAVEL_MS : MIN_TRAVEL_MS;
    const duration = Math.min(longest, Math.max(shortest, realMs / speedFactor));
    const routes = group.map(({ flight }) => {
      const path = SampledPath.get(flight.d);
      const stop = flight.stop === undefined ? 1 : Math.min(1, Math.max(0, toNumber(flight.stop)));
      return { path, length: path.length * stop };
    });
    const speed = Math.max(...routes.map(({ length }) => length), 1) / duration;
    const start = performance.now();
    const delayFraction = ({ flight }: Dot): number => Math.min(1, Math.max(0, toNumber(flight.delay)));
    const minDelay = Math.min(...group.map(delayFraction)); // the flight that it waits for may have arrived earlier
    group.forEach((dot, i) => {
      const { path, length } = routes[i];
      if (!length) {
        return;
      }
      const delay = (delayFraction(dot) - minDelay) * duration;
      dot.moving = true;
      this.movingCount++;
      dot.el.classList.add('nl-travels');
      /** Move the dot to its position at `now` (ms), and return whether it is still travelling. */
      const draw = (now: number): boolean => {
        const distance = Math.max(0, now - start - delay) * speed;
        if (distance < length) {
          dot.el.toggleAttribute('hidden', now - start < delay);
          moveDot(dot, ...path.pointAt(distance));
          return true;
        }
        dot.el.removeAttribute('hidden');
        this.settle(dot, path, length);
        return false;
      };
      draw(start);
      this.clock.add(draw);
    });
  }

  /** End a dot's travel: slide it from the end of its path to its resting position, or fade it out if it was removed. */
  private settle(dot: Dot, path: SampledPath, length: number): void {
    dot.moving = false;
    this.movingCount--;
    dot.el.classList.remove('nl-travels');
    const [x0, y0] = path.pointAt(length);
    moveDot(dot, x0, y0);
    if (dot.removed) {
      this.fadeOut(dot);
      return;
    }
    const start = performance.now();
    this.clock.add(now => {
      const u = Math.min(1, (now - start) / TRANSITION_MS);
      const x = toNumber(dot.flight.x);
      const y = toNumber(dot.flight.y);
      moveDot(dot, x0 + (x - x0) * u, y0 + (y - y0) * u);
      return u < 1 && !dot.removed;
    });
  }

  /** Fade a dot out, then remove its element. */
  private fadeOut(dot: Dot): void {
    dot.el.classList.add('nl-gone');
    const start = performance.now();
    this.clock.add(now => {
      const u = Math.min(1, (now - start) / TRANSITION_MS);
      dot.el.setAttribute('opacity', formatNumber(1 - u));
      if (u >= 1) {
        dot.el.remove();
      }
      return u < 1;
    });
  }

  /** Store `flight` in the dot and rebuild its circle, sign, failure cross and label. */
  private renderDot(dot: Dot, flight: Flight): void {
    dot.flight = flight;
    const { el } = dot;
    const r = flight.r === undefined ? 8 : Math.max(0, toNumber(flight.r));
    const classes = safeClasses(flight.classes ?? 'flight fill');
    setAttr(el, 'aria-label', printable(flight.title ?? ''));
    setAttr(el, 'role', flight.title ? 'img' : '');
    el.classList.toggle('nl-named', Boolean(flight.title));
    const hollow = classes.split(' ').includes('edge');
    const parts: SVGElement[] = hollow
      ? [s('circle', { class: 'halo fill ground', r: formatNumber(r) }), s('circle', { class: classes, r: formatNumber(r), 'stroke-width': 1.75 })]
      : [s('circle', { class: `halo ${classes}`, r: formatNumber(r) })];
    if (flight.sign) {
      const signClasses = hollow ? 't13 w6' : `t12 w6 on ${classes.split(' ').filter(c => c !== 'fill').join(' ')}`;
      parts.push(s('text', { class: 'nl-in middle', y: 4, 'aria-hidden': 'true' }, s('tspan', { class: signClasses }, printable(flight.sign))));
    }
    if (flight.end === 'lost' || flight.end === 'refused') {
      const arm = formatNumber(r * 0.42);
      const d = `M-${arm} -${arm}L${arm} ${arm}M${arm} -${arm}L-${arm} ${arm}`;
      const state = classes.split(' ').filter(c => c !== 'fill' && c !== 'edge').join(' ');
      parts.push(s('path', { d, class: `nl-cross ${state}`, 'stroke-width': 2 }));
    }
    if (flight.label) {
      const text = s('tspan', { class: 't12 w6' }, printable(flight.label));
      parts.push(s('text', { class: 'middle halo', y: formatNumber(-r - 7) }, text));
    }
    el.replaceChildren(...parts);
  }
}

/** Move a dot to (x, y). */
function moveDot(dot: Dot, x: number, y: number): void {
  dot.el.setAttribute('transform', `translate(${formatNumber(x)} ${formatNumber(y)})`);
}
