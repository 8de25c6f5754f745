// The legend, which explains the picture's marks. Each entry is also a filter, and a switch adds textures.

import { formatNumber, h, printable, s, setAttr } from './dom';
import { Layer, type MarkItem, type RenderContext } from './marks';
import type { Mark, SceneInfo } from './wire';

/** Classes that carry a mark's meaning; the others only affect how it is painted. */
const SEMANTIC_CLASSES = new Set('stored flight done retry dead inferred bet stale open diff ghost wall odd even'.split(' '));
/** Width reserved for the patterns switch, to the right of the entries. */
const SWITCH_WIDTH = 130;

/** The legend below the picture, with the selected filter and the patterns switch. */
export class Legend {
  readonly el: HTMLElement;
  /** Called when the filter, the legend's visibility or the patterns switch has changed. */
  onChange: () => void = () => undefined;
  /** Tests whether a mark matches the selected entry; null if none is selected. */
  filter: ((item: MarkItem) => boolean) | null = null;
  isOpen = true;
  patterns = false;

  private selectedKey = '';
  private picture: SVGSVGElement;
  private width = 900;
  private height = 44;
  private marks: Layer;
  private patternSwitch = h(
    'button',
    { type: 'button', class: 'nl-switch', role: 'switch', 'aria-checked': 'false' },
    h('span', {}, 'patterns'),
    h('span', { class: 'nl-knob' })
  );

  constructor(context: RenderContext, signal: AbortSignal) {
    const layer = s('g');
    this.marks = new Layer(layer, context, null, false);
    const picture = s('svg', { class: 'nl-legend-picture', role: 'presentation' }, layer);
    this.picture = picture;
    this.el = h('div', { class: 'nl-legend', hidden: true }, h('div', { class: 'nl-scroll' }, picture), this.patternSwitch);
    /** Toggle the filter of the entry that contains the event's target; return whether there is such an entry. */
    const toggleTarget = (event: Event): boolean => {
      for (let el = event.target as Element | null; el && el !== picture; el = el.parentElement) {
        const item = context.itemByElement.get(el);
        if (item?.parent === this.marks && item.mark.kind === 'group') {
          this.toggleFilter(item.mark);
          return true;
        }
      }
      return false;
    };
    picture.addEventListener('click', toggleTarget, { signal });
    picture.addEventListener(
      'keydown',
      event => {
        if ((event.key === 'Enter' || event.key === ' ') && toggleTarget(event)) {
          event.preventDefault();
          event.stopPropagation();
        }
      },
      { signal }
    );
    this.patternSwitch.addEventListener(
      'click',
      () => {
        this.patterns = !this.patterns;
        this.patternSwitch.setAttribute('aria-checked', String(this.patterns));
        this.onChange();
      },
      { signal }
    );
  }

  /** Replace the legend's marks. */
  show(marks: Mark[]): void {
    this.marks.replace(marks);
    this.draw();
  }

  /** Fit the legend's viewBox to the scene's width and legend height. */
  resize({ width, foot }: SceneInfo): void {
    if (width !== this.width || foot !== this.height || !this.picture.hasAttribute('viewBox')) {
      this.width = width;
      this.height = foot;
      this.picture.setAttribute('viewBox', `0 0 ${formatNumber(width)} ${formatNumber(foot || 44)}`);
      this.draw();
    }
  }

  /** Show or hide the legend, and call `onChange`. Hiding it clears the filter. */
  toggleOpen(): void {
    this.isOpen = !this.isOpen;
    if (!this.isOpen) {
      this.selectedKey = '';
      this.filter = null;
    }
    this.draw();
    this.onChange();
  }

  /**
   * Open the legend and filter by its next entry. Return that entry's text, or '' when the filter is cleared after the
   * last one.
   */
  cycleFilter(): string {
    const entries = [...this.marks.items.values()].map(({ mark }) => mark).filter(mark => mark.kind === 'group');
    const index = entries.findIndex(({ key }) => key === this.selectedKey);
    const entry = entries[index + 1];
    if (!this.isOpen) {
      this.toggleOpen();
    }
    if (entry) {
      this.toggleFilter(entry);
      return markText(entry).trim();
    }
    if (index >= 0) {
      this.toggleFilter(entries[index]);
    }
    return '';
  }

  /** Return the legend entry that contains `target`, or null. */
  entryAt(target: Element): { mark: Mark; el: Element } | null {
    const el = target.closest('.nl-entry');
    const mark = el && [...this.marks.items.values()].find(item => item.el === el)?.mark;
    return el && mark ? { mark, el } : null;
  }

  /** Filter by `entry`, or clear the filter if it is already selected; then call `onChange`. */
  private toggleFilter(entry: Mark): void {
    this.selectedKey = this.selectedKey === entry.key ? '' : entry.key;
    this.filter = this.selectedKey ? makeMatcher(entry) : null;
    this.draw();
    this.onChange();
  }

  /** Update the legend's visibility and layout classes, and make its entries accessible buttons. */
  private draw(): void {
    const { items } = this.marks;
    this.el.hidden = !items.size || !this.isOpen;
    let right = 0;
    for (const { el, mark } of items.values()) {
      if (mark.kind === 'group') {
        el.classList.add('nl-entry');
        el.setAttribute('tabindex', '0');
        el.setAttribute('role', 'button');
        el.setAttribute('aria-label', printable(`show only ${markText(mark).trim()}`));
        setAttr(el, 'aria-description', printable(mark.title ?? ''));
        el.setAttribute('aria-pressed', String(mark.key === this.selectedKey));
        right = Math.max(right, ...mark.marks.map(estimateRight));
      }
    }
    this.el.classList.toggle('nl-wide', right > this.width - SWITCH_WIDTH || this.height > 44);
    this.el.classList.toggle('nl-filtering', this.filter !== null);
  }
}

/** Return the text of a text mark, or the concatenated text inside a group; '' for shapes. */
function markText(mark: Mark): string {
  if (mark.kind === 'text') {
    return mark.runs.map(([text]) => text).join('');
  }
  return mark.kind === 'group' ? mark.marks.map(markText).join('') : '';
}

/** Return the approximate x at which a text mark ends; 0 for other marks. */
function estimateRight(mark: Mark): number {
  return mark.kind === 'text' ? mark.x + markText(mark).length * 7.5 : 0;
}

/** Return the classes of a mark and, for a group, of everything inside it. */
function classesOf(mark: Mark): string[] {
  const classes = (mark.classes ?? '').split(' ').filter(Boolean);
  return mark.kind === 'group' ? [...classes, ...mark.marks.flatMap(classesOf)] : classes;
}

/**
 * Return a test for non-group marks that have all semantic classes of a legend entry (all of its classes, if none is
 * semantic).
 */
function makeMatcher(entry: Mark): (item: MarkItem) => boolean {
  const classes = classesOf(entry);
  const semantic = classes.filter(name => SEMANTIC_CLASSES.has(name));
  const required = semantic.length ? semantic : classes;
  return ({ mark }) => {
    if (mark.kind === 'group' || !required.length) {
      return false;
    }
    const names = new Set((mark.classes ?? '').split(' '));
    return required.every(name => names.has(name));
  };
}
