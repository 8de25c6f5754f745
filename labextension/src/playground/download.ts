// Hands a notebook to a host that has no workbench.

import { h } from '../stage/dom';

/**
 * Have the browser download a notebook under this file name.
 *
 * VS Code instead asks where to save it, and opens it. It does so only for a link that is in the document, and
 * ignores a data URL that is not in Base64.
 */
export function downloadNotebook(notebook: unknown, name: string): void {
  const bytes = new TextEncoder().encode(JSON.stringify(notebook, null, 1));
  const base64 = btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));
  const link = h('a', { href: `data:application/x-ipynb+json;base64,${base64}`, download: name, hidden: true });
  document.body.append(link);
  link.click();
  link.remove();
}
