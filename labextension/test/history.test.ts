import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isFromEarlierLab, trimHistory, type HistoryEntry } from '../src/panel/history';

/** Return a finished history entry with the number `n`. */
const makeEntry = (n: number, kernel = 'k', lab = 100): HistoryEntry => ({
  n, line: `%natslab kill n${n}`, kernel, lab, running: false, output: '', hint: '', failed: false
});

test('trimHistory keeps the newest entries of each kernel', () => {
  const entries = Array.from({ length: 20 }, (_, i) => makeEntry(20 - i, i === 19 ? 'other' : 'k'));
  assert.deepEqual(trimHistory(entries).map(({ n }) => n), [20, 19, 18, 17, 16, 15, 14, 13, 1]);
});

test('an entry is from an earlier lab once a later lab has started', () => {
  assert.ok(isFromEarlierLab(makeEntry(1, 'k', 100), 100.25));
  assert.ok(!isFromEarlierLab(makeEntry(1, 'k', 100), 100), 'the entry is from the current lab');
  assert.ok(!isFromEarlierLab(makeEntry(1, 'k', 100), 0), 'there is no current lab');
  assert.ok(!isFromEarlierLab(makeEntry(1, 'k', 0), 100), 'the entry has no lab, like %load_ext');
  assert.ok(!isFromEarlierLab(makeEntry(1, 'k', 101), 100), 'the command has just started a lab');
});
