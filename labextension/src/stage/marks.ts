// The keyed join of marks to SVG elements: marks enter, update and exit by key, also in nested groups.

import type { AnimationClock, FrameJob } from './clock';
import { formatNumber, printable, s, safeClasses, setAttr, toNumber } from './dom';
import { arrowHead, interpolatePath } from './path';
import type { Timers } from './timers';
import type { Timetable } from './timetable';
import type { Mark, TextRun } from './wire';

export const TRANSITION_MS = 150; // duration of a change of state
const MAX_LEVEL_MS = 600; // longest time that a `level` mark takes to reach its next value

/** The state shared by the marks of one stage. */
export interface RenderContext {
  clock: AnimationClock;
  timers: Timers;
  timetable: Timetable;
  /** Every mark by its key, including those inside groups. */
  itemByKey: Map<string, MarkItem>;
  /** The mark that each element draws. */
  itemByElement: WeakMap<Element, MarkItem>;
  /** Return whether changes may be animated now. */
  canAnimate(): boolean;
}

/** The animatable attributes of a mark; `tx` and `ty` are a group's translation. */
type Geometry = Record<string, number | string>;

/** Return whether a mark has the class `name`. */
function hasClass(mark: Mark, name: string): boolean {
  return (mark.classes ?? '').split(' ').includes(name);
}

/** Return whether a mark can be hovered, focused and clicked: it has a title, actions or a tape position. */
export function isInteractive(mark: Mark): boolean {
  return Boolean(mark.title || mark.actions?.length || mark.at);
}

/** Return whether a click on a mark opens its action menu. */
export function hasMenu(mark: Mark): boolean {
  return Boolean(mark.actions?.length) && hasClass(mark, 'menu');
}

/** Return whether a click on a mark runs its first action at once. */
export function isButton(mark: Mark): boolean {
  return Boolean(mark.actions?.length) && hasClass(mark, 'button');
}

/** Return whether a click on a mark asks Why? at once. */
export function asksWhy(mark: Mark): boolean {
  return Boolean(mark.message) && !mark.actions?.length && hasClass(mark, 'button');
}

/** Return whether the view itself draws a mark's details, as a card, when it is selected. */
export function hasCard(mark: Mark): boolean {
  return hasClass(mark, 'card');
}

/** Map linear progress `u` (0 to 1) to a cubic ease-out. */
function easeOut(u: number): number {
  return 1 - (1 - u) ** 3;
}

/** Return a mark's animatable attributes, with invalid numbers replaced by 0. */
function geometryOf(mark: Mark): Geometry {
  const attrs: Geometry = { opacity: mark.opacity === undefined ? 1 : toNumber(mark.opacity) };
  switch (mark.kind) {
    case 'rect':
      attrs.x = toNumber(mark.x);
      attrs.y = toNumber(mark.y);
      attrs.width = Math.max(0, toNumber(mark.w));
      attrs.height = Math.max(0, toNumber(mark.h));
      attrs.rx = Math.max(0, toNumber(mark.r));
      break;
    case 'circle':
      attrs.cx = toNumber(mark.x);
      attrs.cy = toNumber(mark.y);
      attrs.r = Math.max(0, toNumber(mark.r));
      break;
    case 'path':
      attrs.d = String(mark.d ?? '');
      break;
    case 'text':
      attrs.x = toNumber(mark.x);
      attrs.y = toNumber(mark.y);
      break;
    case 'group':
      attrs.tx = toNumber(mark.x);
      attrs.ty = toNumber(mark.y);
      break;
  }
  if ('width' in mark && mark.width !== undefined) {
    attrs['stroke-width'] = Math.max(0, toNumber(mark.width));
  }
  return attrs;
}

/** Return one `<tspan>` for each run of text. */
function createSpans(runs: TextRun[]): SVGTSpanElement[] {
  return runs.map(([text, classes]) => {
    const names = safeClasses(classes);
    return s('tspan', names ? { class: names } : {}, printable(String(text ?? '')));
  });
}

/** Return the text-anchor class of a line of text ('end', 'middle' or ''), which its first run sets. */
function anchorClass(runs: TextRun[]): string {
  const names = (runs[0]?.[1] ?? '').split(' ');
  return ['end', 'middle'].filter(name => names.includes(name)).join(' ');
}

/** A mark on the screen: its SVG element, and the animation between its states. */
export class MarkItem {
  readonly el: SVGElement;
  /** The marks inside a group; null for other marks. */
  readonly children: Layer | null = null;
  private shape: SVGElement; // carries the geometry: `el` itself, except for arrows
  private arrowhead: SVGPathElement | null = null;
  private current: Geometry = {}; // what is on the screen now
  private target: Geometry = {}; // what will be on the screen when the animation ends
  private job: FrameJob | null = null;
  private changedAt = -Infinity; // when the last animation began, in ms
  private versions = { received: 0, shown: 0 }; // a version that waits for a flight must not replace a later one
  private awaited: string | undefined; // the flight until whose arrival the item is hidden
  private revealedAt = -Infinity; // tape seconds

  constructor(
    public mark: Mark,
    readonly parent: Layer,
    private context: RenderContext
  ) {
    if (mark.kind === 'path' && mark.arrow) {
      this.arrowhead = s('path', { class: 'nl-head' });
      this.shape = s('path');
      this.el = s('g', {}, this.shape, this.arrowhead);
    } else if (mark.kind === 'group') {
      this.el = this.shape = s('g');
      this.children = new Layer(this.el, context, this, parent.interactive);
    } else {
      this.el = this.shape = s(mark.kind);
    }
    this.el.setAttribute('data-key', mark.key);
    context.itemByKey.set(mark.key, this);
    context.itemByElement.set(this.el, this);
    this.target = geometryOf(mark);
    this.applyContent(null);
    this.applyGeometry(this.target);
  }

  /** The mark's key. */
  get key(): string {
    return this.mark.key;
  }

  /** Return whether this item's element can be reused for `mark`: same kind, and same presence of an arrowhead. */
  canBecome(mark: Mark): boolean {
    return (
      mark.kind === this.mark.kind &&
      (mark.kind !== 'path' || Boolean(mark.arrow) === Boolean(this.arrowhead))
    );
  }

  /** Fade the item in, if animation is allowed, or hide it until its flight has arrived. */
  fadeIn(): void {
    if (this.isEarly(this.mark)) {
      this.awaited = this.mark.after;
      this.el.setAttribute('visibility', 'hidden');
      this.onArrival(this.mark, () => {
        this.awaited = undefined;
        this.revealedAt = this.context.timers.now;
        this.el.removeAttribute('visibility');
        this.applyTimer();
      });
    } else if (this.context.canAnimate()) {
      this.applyGeometry({ ...this.target, opacity: 0 });
      this.tween();
    }
  }

  /** Return the seconds by which a group's changes are delayed now. */
  private lagOf(mark: Mark | undefined): number {
    return mark?.kind === 'group' && this.context.timers.isRunning ? toNumber(mark.lag) : 0;
  }

  /** Return whether the flight that `mark` waits for is still under way. */
  private isEarly(mark: Mark): boolean {
    return mark.after !== undefined && this.context.timetable.arrival(mark.after) > performance.now();
  }

  /** Call `action` after the lag of `mark` and the arrival of its flight, unless the item is removed by then. */
  private onArrival(mark: Mark, action: () => void): void {
    const { clock, timetable, itemByKey } = this.context;
    const start = performance.now();
    clock.add(now => {
      const isWaiting = now < Math.max(start + 1000 * this.lagOf(mark), timetable.arrival(mark.after));
      if (!isWaiting && itemByKey.get(this.key) === this) {
        action();
      }
      return isWaiting;
    });
  }

  /** Start or stop the item's timer. One that has waited for a flight starts from zero, and still ends on time. */
  applyTimer(): void {
    const { mark, shape, context } = this;
    if (mark.kind === 'path' && mark.span) {
      const waited = this.revealedAt <= context.timers.now ? this.revealedAt : -Infinity;
      const [from, to] = mark.span.map(time => toNumber(time) + this.lagOf(this.parent.group?.mark));
      context.timers.set(shape, Math.max(from, waited), to);
    } else {
      context.timers.delete(shape);
    }
  }

  /** Show a new version of the mark, after its lag and the arrival of its flight. */
  update(mark: Mark): void {
    const version = ++this.versions.received;
    const show = (): void => {
      if (version > this.versions.shown) {
        this.versions.shown = version;
        this.show(mark);
      }
    };
    if ((this.lagOf(mark) && this.context.canAnimate()) || (mark.after !== this.awaited && this.isEarly(mark))) {
      this.onArrival(mark, show);
    } else {
      show();
    }
  }

  /** Show a version of the mark now; changes of geometry are animated if that is allowed. */
  private show(mark: Mark): void {
    const previous = this.mark;
    this.mark = mark;
    this.applyContent(previous);
    const target = geometryOf(mark);
    const names = new Set([...Object.keys(target), ...Object.keys(this.target)]);
    if ([...names].every(name => target[name] === this.target[name])) {
      return;
    }
    this.target = target;
    if (this.context.canAnimate()) {
      this.tween();
    } else {
      this.stopAnimation();
      this.applyGeometry(target);
    }
  }

  /** Unregister the item at once, so that its key is free, and remove its element (after a fade, if allowed). */
  remove(): void {
    this.unregister();
    const { el } = this;
    if (!this.context.canAnimate()) {
      el.remove();
      return;
    }
    el.classList.add('nl-gone');
    el.setAttribute('aria-hidden', 'true');
    const from = toNumber(this.current.opacity);
    const start = performance.now();
    this.context.clock.add(now => {
      const u = Math.min(1, (now - start) / TRANSITION_MS);
      if (u < 1) {
        el.setAttribute('opacity', formatNumber(from * (1 - u)));
        return true;
      }
      el.remove();
      return false;
    });
  }

  /** Stop the item's animation, and remove it and its children from `itemByKey`. */
  unregister(): void {
    this.stopAnimation();
    this.context.timers.delete(this.shape);
    this.children?.unregister();
    if (this.context.itemByKey.get(this.key) === this) {
      this.context.itemByKey.delete(this.key);
    }
  }

  /** Cancel the running animation, leaving the geometry as it is. */
  private stopAnimation(): void {
    if (this.job) {
      this.context.clock.cancel(this.job);
      this.job = null;
    }
  }

  /** Apply everything that is not animated: classes, dashes, text, children and the accessible name. */
  private applyContent(previous: Mark | null): void {
    const { mark, el } = this;
    if (!previous || previous.classes !== mark.classes || mark.kind === 'text') {
      let names = safeClasses(mark.classes);
      if (mark.kind === 'text') {
        names = `${names} ${anchorClass(mark.runs ?? [])}`.trim();
      }
      setAttr(this.shape, 'class', names);
      if (this.arrowhead) {
        setAttr(this.arrowhead, 'class', `nl-head ${names}`);
      }
      el.classList.toggle('nl-dim', this.dimmed);
    }
    if (mark.kind !== 'group' && mark.kind !== 'text') {
      setAttr(this.shape, 'stroke-dasharray', mark.dash ? String(mark.dash) : '');
      this.applyTimer();
    }
    if (mark.kind === 'text') {
      const unchanged = previous?.kind === 'text' && JSON.stringify(previous.runs) === JSON.stringify(mark.runs);
      if (!unchanged) {
        el.setAttribute('xml:space', 'preserve');
        el.replaceChildren(...createSpans(mark.runs ?? []));
      }
    }
    this.children?.replace(mark.kind === 'group' ? (mark.marks ?? []) : [], previous === null);
    if (previous?.title !== mark.title || previous?.actions?.length !== mark.actions?.length) {
      this.applyAria();
    }
  }

  /** Set the element's accessible name, role and tabindex from the mark. */
  private applyAria(): void {
    const { mark, el } = this;
    const interactive = this.parent.interactive && isInteractive(mark);
    setAttr(el, 'aria-label', printable(mark.title || mark.actions?.[0]?.label || ''));
    setAttr(el, 'role', interactive ? 'button' : mark.title ? 'img' : '');
    setAttr(el, 'tabindex', interactive ? el.getAttribute('tabindex') ?? '-1' : '');
    el.classList.toggle('nl-open', interactive);
    el.toggleAttribute('data-runs', isButton(mark));
  }

  private dimmed = false;

  /** Dim or undim the item. */
  dim(on: boolean): void {
    if (on !== this.dimmed) {
      this.dimmed = on;
      this.el.classList.toggle('nl-dim', on);
    }
  }

  /** Write the attributes that differ from the current ones to the element, and store them as current. */
  private applyGeometry(attrs: Geometry): void {
    const previous = this.current;
    this.current = attrs;
    const { shape, arrowhead } = this;
    for (const [name, value] of Object.entries(attrs)) {
      // Setting an attribute is costly even when its value is unchanged.
      if (name === 'tx' || name === 'ty' || value === previous[name]) {
        continue;
      }
      if (name === 'opacity') {
        setAttr(this.el, name, value === 1 ? '' : formatNumber(toNumber(value)));
      } else {
        shape.setAttribute(name, typeof value === 'number' ? formatNumber(value) : value);
      }
      if (arrowhead && name === 'd') {
        arrowhead.setAttribute('d', arrowHead(String(value)));
      } else if (arrowhead && name === 'stroke-width') {
        arrowhead.setAttribute(name, formatNumber(toNumber(value)));
      }
    }
    if (attrs.tx !== undefined && (attrs.tx !== previous.tx || attrs.ty !== previous.ty)) {
      setAttr(shape, 'transform', attrs.tx || attrs.ty ? `translate(${formatNumber(toNumber(attrs.tx))} ${formatNumber(toNumber(attrs.ty))})` : '');
    }
    if (attrs['stroke-width'] === undefined && shape.hasAttribute('stroke-width')) {
      shape.removeAttribute('stroke-width');
      arrowhead?.removeAttribute('stroke-width');
    }
  }

  /** Animate from the current geometry to the target, replacing any running animation. */
  private tween(): void {
    this.stopAnimation();
    const { target, context, mark } = this;
    // A level moves linearly, for about as long as frames are apart; everything else eases out quickly.
    const isLevel = hasClass(mark, 'level');
    const duration = isLevel ? Math.min(MAX_LEVEL_MS, Math.max(TRANSITION_MS, performance.now() - this.changedAt)) : TRANSITION_MS;
    this.changedAt = performance.now();
    const tweens: [name: string, at: (u: number) => number | string][] = [];
    for (const [name, to] of Object.entries(target)) {
      const from = this.current[name];
      if (from === undefined || from === to) {
        continue;
      }
      if (typeof to === 'number') {
        const start = toNumber(from);
        tweens.push([name, u => start + (to - start) * u]);
      } else {
        const morphed = interpolatePath(String(from), to);
        if (morphed) {
          tweens.push([name, morphed]);
        } else {
          this.fadeOldPath();
        }
      }
    }
    if (!tweens.length) {
      this.applyGeometry(target);
      return;
    }
    const start = performance.now();
    /** Draw the frame for `now` (ms), and return whether the animation continues. */
    const job: FrameJob = now => {
      const u = Math.min(1, (now - start) / duration);
      if (u >= 1) {
        this.job = null;
        this.applyGeometry(target);
        return false;
      }
      const frame = { ...target };
      for (const [name, valueAt] of tweens) {
        frame[name] = valueAt(isLevel ? Math.max(0, u) : easeOut(Math.max(0, u)));
      }
      this.applyGeometry(frame);
      return true;
    };
    this.job = job;
    context.clock.add(job);
  }

  /** Fade out a copy of the current path on top of the item, for a path that cannot morph into its new shape. */
  private fadeOldPath(): void {
    const ghost = this.shape.cloneNode(false) as SVGElement;
    ghost.removeAttribute('data-key');
    ghost.classList.add('nl-gone');
    this.el.parentNode?.insertBefore(ghost, this.el.nextSibling);
    const start = performance.now();
    this.context.clock.add(now => {
      const u = Math.min(1, (now - start) / TRANSITION_MS);
      if (u < 1) {
        ghost.setAttribute('opacity', formatNumber(1 - u));
        return true;
      }
      ghost.remove();
      return false;
    });
  }
}

/** The marks under one parent element, in drawing order. */
export class Layer {
  readonly items = new Map<string, MarkItem>();

  /** `group` is the item that contains this layer, if any. Only marks of an `interactive` layer can get the focus. */
  constructor(
    private el: SVGElement,
    private context: RenderContext,
    readonly group: MarkItem | null = null,
    readonly interactive = true
  ) {}

  /** Show exactly these marks, in this order. With `instant`, new marks do not fade in. */
  replace(marks: Mark[], instant = false): void {
    const keep = new Set(marks.map(mark => mark.key));
    for (const key of [...this.items.keys()]) {
      if (!keep.has(key)) {
        this.remove(key);
      }
    }
    for (const mark of marks) {
      this.put(mark, instant);
    }
    this.arrange(marks.map(mark => mark.key));
  }

  /** Add a mark, or update the one with the same key. With `instant`, a new mark does not fade in. */
  put(mark: Mark, instant = false): void {
    const existing = this.items.get(mark.key);
    if (existing?.canBecome(mark)) {
      existing.update(mark);
      return;
    }
    const item = new MarkItem(mark, this, this.context);
    this.items.set(mark.key, item);
    if (existing) {
      this.el.insertBefore(item.el, existing.el);
      existing.remove();
      this.context.itemByKey.set(mark.key, item);
    } else {
      this.el.append(item.el);
    }
    if (!instant) {
      item.fadeIn();
    }
  }

  /** Remove the mark `key`, if there is one. */
  remove(key: string): void {
    this.items.get(key)?.remove();
    this.items.delete(key);
  }

  /** Reorder the elements to follow the keys in `order`, moving as few as possible. */
  arrange(order: string[]): void {
    let next = this.el.firstElementChild;
    for (const key of order) {
      const el = this.items.get(key)?.el;
      if (!el) {
        continue;
      }
      while (next && next !== el && next.classList.contains('nl-gone')) {
        next = next.nextElementSibling;
      }
      if (next === el) {
        next = el.nextElementSibling;
      } else {
        this.el.insertBefore(el, next);
      }
    }
  }

  /** Yield all items in drawing order, each group before its contents. */
  *walk(): Generator<MarkItem> {
    for (const el of this.el.children) {
      const item = this.context.itemByElement.get(el);
      if (item && this.items.get(item.key) === item) {
        yield item;
        if (item.children) {
          yield* item.children.walk();
        }
      }
    }
  }

  /** Dim the items that fail `isHighlighted`, except groups that contain one that passes; null undims all. */
  dim(isHighlighted: ((item: MarkItem) => boolean) | null): void {
    for (const item of this.items.values()) {
      if (!isHighlighted || isHighlighted(item)) {
        item.dim(false);
        item.children?.dim(null);
      } else if (item.children && [...item.children.walk()].some(isHighlighted)) {
        item.dim(false);
        item.children.dim(isHighlighted);
      } else {
        item.dim(true);
        item.children?.dim(null);
      }
    }
  }

  /** Unregister all items, leaving their elements in place. */
  unregister(): void {
    for (const item of this.items.values()) {
      item.unregister();
    }
  }
}
