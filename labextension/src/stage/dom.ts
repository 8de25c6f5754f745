// Small DOM helpers. Untrusted text only ever becomes a text node or an attribute value.

const SVG_NAMESPACE = 'http://www.w3.org/2000/svg';

/**
 * Return a random id. A counter would not be unique: each widget loads its own copy of this module, and other pages may
 * share the kernel.
 */
export function uniqueId(): string {
  return `natslab-${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}`;
}

type Attrs = Record<string, string | number | boolean | undefined>;

/** Set attributes on `el` (skipping undefined and false), append the children, and return `el`. */
function populate<E extends Element>(el: E, attrs: Attrs, children: (Node | string)[]): E {
  for (const [name, value] of Object.entries(attrs)) {
    if (value !== undefined && value !== false) {
      el.setAttribute(name, value === true ? '' : String(value));
    }
  }
  el.append(...children);
  return el;
}

/** Create an HTML element; string children become text nodes. */
export function h<K extends keyof HTMLElementTagNameMap>(
  name: K,
  attrs: Attrs = {},
  ...children: (Node | string)[]
): HTMLElementTagNameMap[K] {
  return populate(document.createElement(name), attrs, children);
}

/** Create an SVG element; string children become text nodes. */
export function s<K extends keyof SVGElementTagNameMap>(
  name: K,
  attrs: Attrs = {},
  ...children: (Node | string)[]
): SVGElementTagNameMap[K] {
  return populate(document.createElementNS(SVG_NAMESPACE, name), attrs, children);
}

/** Return a decorative SVG icon of `size` square units with the path `d`, in the surrounding text colour. */
export function createIcon(d: string, size: number, attrs: Attrs = {}): SVGSVGElement {
  return s(
    'svg',
    { viewBox: `0 0 ${size} ${size}`, class: 'nl-icon', 'aria-hidden': 'true', focusable: 'false' },
    s('path', { d, 'stroke-width': 1.5, class: 'nl-stroke', ...attrs })
  );
}

/** Return the viewport y below which `el` is clipped, by the window or by an ancestor that hides its overflow. */
export function visibleBottom(el: Element): number {
  let bottom = document.documentElement.clientHeight;
  for (let ancestor = el.parentElement; ancestor; ancestor = ancestor.parentElement) {
    if (getComputedStyle(ancestor).overflowY !== 'visible') {
      bottom = Math.min(bottom, ancestor.getBoundingClientRect().bottom);
    }
  }
  return bottom;
}

/** Call `callback` with the `data-act` index of each button clicked inside `el`, including buttons added later. */
export function onActionClick(el: HTMLElement, signal: AbortSignal, callback: (i: number) => void): void {
  el.addEventListener(
    'click',
    event => {
      const button = (event.target as Element).closest<HTMLElement>('[data-act]');
      if (button) {
        callback(Number(button.dataset.act));
      }
    },
    { signal }
  );
}

/**
 * Stop the further clicks of a double click; call this in the capture phase. The first click may have given the button
 * another target, or moved another button under the pointer.
 */
export function stopRepeatedClick(event: Pick<MouseEvent, 'detail' | 'preventDefault' | 'stopPropagation'>): void {
  if (event.detail > 1) {
    event.preventDefault();
    event.stopPropagation();
  }
}

/** Suppress the click that the browser fires on `el` right after a drag ends. */
export function swallowClick(el: Element, signal: AbortSignal): void {
  /** Cancel an event and its propagation. */
  const stop = (event: Event): void => {
    event.stopPropagation();
    event.preventDefault();
  };
  el.addEventListener('click', stop, { capture: true, once: true, signal });
  setTimeout(() => el.removeEventListener('click', stop, { capture: true }), 0);
}

/** Return `classes` without the names that a scene may not use: the stage's own, and any that are not plain words. */
export function safeClasses(classes: string | undefined): string {
  if (!classes) {
    return '';
  }
  return classes
    .split(' ')
    .filter(c => /^[a-z][a-z0-9-]*$/.test(c) && !c.startsWith('nl-') && c !== 'natslab')
    .join(' ');
}

/** Return `value` if it is a finite number, and 0 otherwise. */
export function toNumber(value: unknown): number {
  return typeof value === 'number' && Number.isFinite(value) ? value : 0;
}

/** Format a number with at most two decimals, as in the static SVG. */
export function formatNumber(value: number): string {
  return String(Math.round(value * 100) / 100);
}

/** Replace control characters (except tab and newline) with U+FFFD, so that untrusted text cannot disturb the layout. */
export function printable(text: string): string {
  return text.replace(/[\u0000-\u0008\u000b-\u001f\u007f]/g, '\ufffd');
}

/** Set an attribute, or remove it if `value` is ''. Skips an unchanged value, which would still cost a style pass. */
export function setAttr(el: Element, name: string, value: string): void {
  if (value === '') {
    if (el.hasAttribute(name)) {
      el.removeAttribute(name);
    }
  } else if (el.getAttribute(name) !== value) {
    el.setAttribute(name, value);
  }
}

/** Set the text content of an element, unless it is unchanged. */
export function setText(el: Element, text: string): void {
  if (el.textContent !== text) {
    el.textContent = text;
  }
}
