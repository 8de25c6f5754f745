import assert from 'node:assert/strict';
import { test } from 'node:test';
import { choosePlacement, isSameView, isSide, SIDES } from '../src/dock/placement';

test('the first view splits the notebook, the second splits the first, and further ones are tabs', () => {
  assert.deepEqual(choosePlacement('right', 'nb', []), { mode: 'split-right', ref: 'nb' });
  assert.deepEqual(choosePlacement('right', 'nb', ['a']), { mode: 'split-bottom', ref: 'a' });
  assert.deepEqual(choosePlacement('right', 'nb', ['a', 'b']), { mode: 'tab-after', ref: 'b' });
  assert.deepEqual(choosePlacement('bottom', 'nb', ['a']), { mode: 'split-right', ref: 'a' });
  assert.deepEqual(choosePlacement('tab', 'nb', ['a', 'b']), { mode: 'tab-after', ref: 'nb' });
  assert.ok(SIDES.every(side => choosePlacement(side, 'nb', []).ref === 'nb'));
});

test('views are identified by name and filters, and sides are validated', () => {
  assert.ok(isSameView({ view: 'raft', of: [] }, { view: 'raft', of: [] }));
  assert.ok(!isSameView({ view: 'stream', of: ['A B'] }, { view: 'stream', of: ['A', 'B'] }));
  assert.ok(isSide('right') && !isSide('up') && !isSide(undefined));
});
