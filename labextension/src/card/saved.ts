// A card as saved with its notebook: the text, without working controls.

import type { IRenderMime } from '@jupyterlab/rendermime-interfaces';
import { h } from '../stage/dom';
import { isDarkTheme } from '../stage/theme';

/** The only markup allowed in a saved card, because the notebook may be untrusted. */
const ALLOWED_TAGS = ['p', 'strong', 'em', 'code', 'pre', 'small', 'kbd', 'ul', 'li', 'button', 'input', 'svg', 'path', 'circle', 'span', 'table', 'thead', 'tbody', 'tr', 'th', 'td'];
const ALLOWED_ATTRIBUTES = {
  '*': ['class', 'disabled', 'value', 'scope', 'viewbox', 'viewBox', 'd', 'cx', 'cy', 'r', 'stroke-width']
};

/** Return the HTML of the card inside `node`, without its control rows and proofs; '' if there is no card. */
export function serializeCard(node: Element): string {
  const card = node.querySelector('.nl-card')?.cloneNode(true) as Element | undefined;
  card?.querySelectorAll('.nl-row, .nl-proof').forEach(part => part.remove());
  return card?.innerHTML ?? '';
}

/** Return a card's saved HTML without any markup that cards do not use. */
export function sanitizeCard(html: string, sanitizer: IRenderMime.ISanitizer): string {
  return sanitizer.sanitize(html, { allowedTags: ALLOWED_TAGS, allowedAttributes: ALLOWED_ATTRIBUTES });
}

/** Return an inert card built from sanitised saved HTML; `ended` styles it as having no kernel any more. */
export function renderSavedCard(html: string, ended: boolean, sanitizer: IRenderMime.ISanitizer): HTMLElement {
  const card = h('div', { class: `natslab nl-card ${isDarkTheme() ? 'dark' : 'light'}` });
  card.classList.toggle('nl-ended', ended);
  card.inert = true;
  card.innerHTML = sanitizeCard(html, sanitizer);
  return card;
}
