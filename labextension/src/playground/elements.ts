// Small elements that the playground's parts share.

import { h } from '../stage/dom';

/** Return a button with the text `label` and the CSS classes `classes`. */
export function createButton(
  label: string,
  classes: string,
  onClick: (event: MouseEvent) => unknown
): HTMLButtonElement {
  const button = h('button', { type: 'button', class: classes }, label);
  button.addEventListener('click', onClick);
  return button;
}

/** Give `parent` exactly these children. Those that are in order already are not moved, and so keep the focus. */
export function setChildren(parent: Element, children: Element[]): void {
  for (const child of [...parent.children].filter(each => !children.includes(each))) {
    child.remove();
  }
  children.forEach((child, i) => {
    if (parent.children.item(i) !== child) {
      parent.insertBefore(child, parent.children.item(i));
    }
  });
}

/** Return a text that cannot break between a number and its seconds. */
export const keepUnits = (text: string): string => text.replace(/(\d) s\b/g, '$1\u00a0s');
