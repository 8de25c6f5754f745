// Hover tooltips: help for the word under the pointer, or its diagnostic.

import type { Extension } from '@codemirror/state';
import { hoverTooltip, type EditorView, type Tooltip } from '@codemirror/view';
import type { TranslationBundle } from '@jupyterlab/translation';
import type { KernelLink } from '../panel/link';
import type { Help } from '../panel/wire';
import { h } from '../stage/dom';
import { visibleDiagnostics } from './check';
import { findCellMagic, hasMagic } from './highlight';
import { parseMagic } from './tokenizer';

const HELP_TIMEOUT_MS = 1000;
const MAX_HELP_LENGTH = 600; // characters after the summary

/** Return a tooltip element with these children. */
function createBox(...children: HTMLElement[]): HTMLElement {
  return h('div', { class: 'cm-nats-help', role: 'tooltip' }, ...children);
}

/** Return a tooltip element with a help entry's title, summary, truncated description, usage and example. */
function renderHelp({ title, says: description, usage, example }: Help): HTMLElement {
  const [summary, ...rest] = description.split('\n\n');
  const text = rest.join('\n\n');
  const parts: HTMLElement[] = [h('p', { class: 'cm-nats-help-title' }, title), h('p', {}, summary)];
  if (text) {
    parts.push(h('p', { class: 'cm-nats-help-more' }, text.length > MAX_HELP_LENGTH ? `${text.slice(0, MAX_HELP_LENGTH)}\u2026` : text));
  }
  if (usage) {
    parts.push(h('code', {}, usage));
  }
  if (example) {
    parts.push(h('code', {}, example));
  }
  return createBox(...parts);
}

/** Return a tooltip that shows `dom` above a range of the document. */
function tooltipAt(from: number, to: number, dom: HTMLElement): Tooltip {
  return { pos: from, end: to, above: true, create: () => ({ dom }) };
}

/** Return the editor extension for hover tooltips; `linkFor` returns an editor's kernel link. */
export function hoverExtension(linkFor: (view: EditorView) => KernelLink | null, trans: TranslationBundle): Extension {
  return hoverTooltip(
    async (view, pos) => {
      const { state } = view;
      const { doc } = state;
      const diagnostic = visibleDiagnostics(state).find(({ from, to }) => pos >= from && pos <= to);
      if (diagnostic) {
        const { from, to, message, hint } = diagnostic;
        return tooltipAt(from, to, createBox(h('p', { class: 'cm-nats-help-title' }, message), h('p', {}, hint)));
      }
      const line = doc.lineAt(pos);
      if (!hasMagic(doc) || (!parseMagic(line.text) && findCellMagic(doc)?.language !== 'script')) {
        return null;
      }
      const link = linkFor(view);
      if (link?.phase !== 'live') {
        return null;
      }
      const request = link.request('help', { cell: doc.toString(), line: line.number - 1, column: pos - line.from });
      const timeout = new Promise<'slow'>(resolve => setTimeout(() => resolve('slow'), HELP_TIMEOUT_MS));
      try {
        const reply = await Promise.race([request, timeout]);
        if (reply === 'slow') {
          request.catch(() => undefined);
          return tooltipAt(pos, pos, createBox(h('p', {}, trans.__('The kernel is busy, so help is not available right now.'))));
        }
        return reply.help ? tooltipAt(line.from + reply.help.from, line.from + reply.help.to, renderHelp(reply.help)) : null;
      } catch {
        return null;
      }
    },
    { hideOnChange: true }
  );
}
