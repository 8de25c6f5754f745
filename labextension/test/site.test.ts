import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatFragment, LinkError, parseFragment } from '../src/site/link';
import { Pace } from '../src/site/pace';

const PIECES = ['nats pub', ' ', '&', '#', '=', '+', '%', '%2', '*', "'", '"', '\\', 'ü', '🙂', '&v=1', ')', '<b>'];

/** Return seeded random scripts. */
function* listScripts(count: number): Generator<{ servers: number; lines: string[] }> {
  let state = 1;
  const pick = (limit: number): number => (state = (state * 48271) % 2147483647) % limit;
  const makeLine = (): string => Array.from({ length: 1 + pick(8) }, () => PIECES[pick(PIECES.length)]).join('');
  for (let i = 0; i < count; i++) {
    yield { servers: 1 + 2 * pick(2), lines: Array.from({ length: 1 + pick(5) }, makeLine) };
  }
}

test('a link gives back its lines, and one that was cut off runs none', () => {
  for (const script of listScripts(200)) {
    const fragment = new URL(`https://example.org/#${formatFragment(script)}`).hash.slice(1);
    assert.deepEqual(parseFragment(fragment), { level: 'sandbox', script });
    assert.doesNotMatch(fragment, /[*()<> ]/, 'Markdown would change it');
    for (let end = 1; end < fragment.length; end++) {
      assert.throws(() => parseFragment(fragment.slice(0, end)), LinkError);
    }
  }
});

test('a link that could not be opened is not written', () => {
  assert.throws(() => formatFragment({ servers: 1, lines: ['x'.repeat(8000)] }), LinkError);
  assert.throws(() => formatFragment({ servers: 1, lines: Array<string>(61).fill('x') }), LinkError);
});

test('only a lasting slowdown or a long stop is mentioned, and not for ever', () => {
  /** Return which of the seconds get a notice, if each loses that many milliseconds. */
  const follow = (losses: number[]): string => {
    const pace = new Pace();
    let lost = 0;
    return losses.map((loss, i) => (pace.describe(1000 * i, (lost += loss)) ? '!' : '.')).join('');
  };
  assert.equal(follow([0, 900, 0, 0, 0, 0, 0, 0]), '........');
  assert.equal(follow([0, 500, 500, 500, 500, 500, 0, 0, 0]), '.....!!!.');
  assert.equal(follow([0, 9000, 0, 0, 0, 0, 0, 0]), '.!!!!!!.');
});
