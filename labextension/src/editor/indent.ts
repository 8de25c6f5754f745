// Indentation of new lines in cells with natslab magics. Python's grammar reads `%a b` followed by `%c d` as an
// unfinished expression, and knows nothing about the bodies of cell magics.

import { ensureSyntaxTree, getIndentation, IndentContext, indentService, indentUnit, language } from '@codemirror/language';
import { EditorState, type Extension } from '@codemirror/state';
import { findCellMagic, hasMagic } from './highlight';

/** Matches any magic, not only natslab's: `%load_ext natslab` usually comes first. */
const ANY_MAGIC = /^(\s*(?:[\w.,\s()[\]]+=\s*)?)(%{1,2}[A-Za-z].*)$/gm;

const PARSE_TIMEOUT_MS = 100;

/**
 * Return the state with a complete syntax tree, or unchanged on timeout. A busy browser defers parsing, and the
 * indentation cannot be computed without the tree.
 */
export function fullyParsed(state: EditorState, timeoutMs: number): EditorState {
  return ensureSyntaxTree(state, state.doc.length, timeoutMs) ? state.update({}).state : state;
}

/** Indents a cell with natslab magics as if each magic were a plain Python name. */
export const indentExtension: Extension = indentService.of((context, pos) => {
  const { state } = context;
  const { doc } = state;
  const activeLanguage = state.facet(language);
  if (activeLanguage?.name !== 'python' || !hasMagic(doc)) {
    return undefined; // leave it to other indent services
  }
  const cell = findCellMagic(doc);
  if (cell && cell.language !== 'python') {
    return null; // keep the previous line's indentation
  }
  const masked = doc.toString().replace(ANY_MAGIC, (_, before: string, magic: string) => `${before}x`.padEnd(before.length + magic.length));
  const copy = EditorState.create({ doc: masked, extensions: [activeLanguage, indentUnit.of(state.facet(indentUnit)), EditorState.tabSize.of(state.tabSize)] });
  return getIndentation(new IndentContext(fullyParsed(copy, PARSE_TIMEOUT_MS), { simulateBreak: context.simulatedBreak ?? undefined }), pos);
});
