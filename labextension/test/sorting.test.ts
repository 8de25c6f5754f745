import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isNumericColumn, nextSortOrder, sortedIndices } from '../src/stage/sorting';

const rows = [
  ['all', '-', ''],
  ['n10', '9', '200 ms'],
  ['n2', '10 000', '1.5 s'],
  ['n1', '-', '3 µs'],
  ['n3', '120', ''],
  ['total', '10 129', '']
];

/** Sort the sample rows, and return their first cells joined by spaces. */
function sortedNames(column: number, descending: boolean, pinned: number[] = []): string {
  return sortedIndices(rows, { column, descending }, i => pinned.includes(i)).map(i => rows[i][0]).join(' ');
}

test('numbers sort by value, text in natural order, and empty cells last in both directions', () => {
  assert.equal(sortedNames(1, true), 'total n2 n3 n10 all n1');
  assert.equal(sortedNames(1, false), 'n10 n3 n2 total all n1');
  assert.equal(sortedNames(2, true), 'n2 n10 n1 all n3 total');
  assert.equal(sortedNames(0, false), 'all n1 n2 n3 n10 total');
});

test('pinned rows stay at the top or the bottom', () => {
  assert.equal(sortedNames(1, true, [0, 5]), 'all n2 n3 n10 n1 total');
  assert.equal(sortedNames(0, true, [0, 5]), 'all n10 n3 n2 n1 total');
  assert.equal(sortedNames(0, true, [0, 1, 2, 3, 4, 5]), 'all n10 n2 n1 n3 total');
  assert.deepEqual(sortedIndices(rows, null, () => false), [0, 1, 2, 3, 4, 5]);
});

test('a column is numeric if all its cells are numbers or empty', () => {
  assert.deepEqual([0, 1, 2].map(column => isNumericColumn(rows, column)), [false, true, true]);
  assert.equal(isNumericColumn([], 0), false);
  assert.equal(isNumericColumn([['n3 20 behind']], 0), false);
});

test('header clicks cycle through sorted, reversed and unsorted', () => {
  const first = nextSortOrder(null, 1, true);
  assert.deepEqual(first, { column: 1, descending: true });
  const second = nextSortOrder(first, 1, true);
  assert.deepEqual(second, { column: 1, descending: false });
  assert.equal(nextSortOrder(second, 1, true), null);
  assert.deepEqual(nextSortOrder(second, 0, false), { column: 0, descending: false });
});
