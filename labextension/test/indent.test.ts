import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pythonLanguage } from '@codemirror/lang-python';
import { getIndentation, IndentContext, indentUnit } from '@codemirror/language';
import { EditorState } from '@codemirror/state';
import { fullyParsed, indentExtension } from '../src/editor/indent';

/** Return the indentation after pressing Enter at the end of `doc`; null means that of the previous line. */
function nextIndent(doc: string, withExtension = true): number | null {
  const state = EditorState.create({ doc, extensions: [withExtension ? indentExtension : [], pythonLanguage, indentUnit.of('    ')] });
  return getIndentation(new IndentContext(fullyParsed(state, 5000), { simulateBreak: doc.length }), doc.length);
}

test('the line after a magic keeps its indentation', () => {
  const twoMagics = '%natslab status\n%nats sub foo';
  assert.notEqual(nextIndent(twoMagics, false), 0, 'the Python grammar now handles magics, so indent.ts can be removed');
  assert.equal(nextIndent(twoMagics), 0);
  assert.equal(nextIndent('%load_ext natslab\n%natslab up'), 0);
  assert.equal(nextIndent("h = %nats sub 'orders.>'\n%nats pub orders.new 'it is (open'"), 0);
  assert.equal(nextIndent('for i in range(3):\n    %nats pub a {i}\n    %nats pub b {i}'), 4);
  assert.equal(nextIndent('%nats pub a b\nfor i in range(3):'), 4);
  assert.equal(nextIndent('%%nats reply help\ndef handle(msg):'), 4);
});

test('non-Python bodies keep their indentation, and cells without natslab magics are unaffected', () => {
  assert.equal(nextIndent("%%js stream add ORDERS\nsubjects: ['orders.>']"), null);
  for (const doc of ['%time f(x)\n%time g(x)', 'def f():', 'f(a,']) {
    assert.equal(nextIndent(doc), nextIndent(doc, false), doc);
  }
});
