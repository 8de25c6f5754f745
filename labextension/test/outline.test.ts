import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchLesson, parseOutline } from '../src/course/outline';

const lesson = {
  file: '15-a.ipynb', title: 'Acknowledgements', chapter: 'JetStream', about: 'Follow the ack floor.', after: [], minutes: 20, core_minutes: 15,
  sections: ['Backoff'], terms: { redelivery: 'Another delivery after the ack wait.', '`max_deliver`': 'A limit.', leafnode: 'An edge server.' }
};
const outline = { format: 1, introduction: '', tracks: [], lessons: [lesson] };

test('a damaged or newer outline is not used', () => {
  assert.deepEqual(parseOutline(JSON.stringify(outline)), outline);
  const damaged = [null, [], { ...outline, format: 2 }, { ...outline, tracks: [{}] }, { ...outline, lessons: [{ ...lesson, title: {} }] }];
  for (const text of ['', '{"format": 1', ...damaged.map(value => JSON.stringify(value))]) {
    assert.equal(parseOutline(text), null, text);
  }
});

test('the search ranks title, term, section or summary, and definition in that order', () => {
  const ranks = ['acknowledgement', 'REDELIVERY', 'backoff', 'ack floor', 'ack wait'].map(query => matchLesson(lesson, query)?.rank);
  assert.deepEqual(ranks, [0, 1, 2, 2, 3]);
});

test('the search ignores plurals and punctuation, and matches only the start of a word', () => {
  const termFor = (query: string) => matchLesson(lesson, query)?.terms[0][0];
  assert.deepEqual(['redeliveries', 'max-deliver', 'MaxDeliver', 'leaf node'].map(termFor), ['redelivery', '`max_deliver`', '`max_deliver`', 'leafnode']);
  assert.deepEqual(['knowledge', 'raft', '', '(['].map(query => matchLesson(lesson, query)), [null, null, null, null]);
});
