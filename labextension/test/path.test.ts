import assert from 'node:assert/strict';
import { test } from 'node:test';
import { intersectSegments } from '../src/stage/path';

test('segments intersect only within their end points', () => {
  assert.deepEqual(intersectSegments([0, 0], [10, 10], [0, 10], [10, 0]), [5, 5]);
  assert.equal(intersectSegments([0, 0], [4, 4], [0, 10], [10, 0]), null);
  assert.equal(intersectSegments([0, 0], [10, 10], [0, 10], [4, 6]), null);
  assert.equal(intersectSegments([0, 0], [10, 0], [0, 5], [10, 5]), null);
  assert.deepEqual(intersectSegments([0, 0], [0, 10], [-5, 10], [5, 10]), [0, 10]);
});
