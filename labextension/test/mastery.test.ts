import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exerciseKey, findExercises, parseMastery } from '../src/panel/mastery';

const codeCell = (source: string) => ({ cell_type: 'code', source, metadata: {}, outputs: [], execution_count: null });

test('findExercises lists the bets and tasks of a lesson', () => {
  const cells = [
    { cell_type: 'markdown', source: ['# A\n', '## Your turn: a radio'], metadata: { tags: ['skippable'] } },
    codeCell('%%natslab predict copies\nFive listen. How many copies leave the server?\n- 1\n- 5'),
    codeCell('%%natslab answer copies 5'),
    codeCell('%%natslab check radio\nassert radio')
  ];
  assert.deepEqual(findExercises({ cells }), [
    { kind: 'bet', id: 'copies', index: 1, optional: true, about: 'How many copies leave the server?' },
    { kind: 'task', id: 'radio', index: 3, optional: true, about: 'Your turn: a radio' }
  ]);
});

test('a question may span lines and contain a subject', () => {
  const cells = [codeCell('%%natslab predict bills\nAnn may read orders.new. Does she\nreceive `bills.>`?\n- yes\n- no')];
  assert.equal(findExercises({ cells })[0].about, 'Does she receive bills.>?');
});

test('mastery follows the last answer to a bet and the first success at a task', () => {
  const record = (kind: string, id: string, right: boolean, seen = '') => JSON.stringify({ lesson: '01', kind, id, right, seen });
  const text = [
    '{"kind": "progress", "format": 1}',
    record('bet', 'a', false),
    record('bet', 'a', true),
    record('task', 'b', true),
    record('task', 'b', false),
    record('task', 'c', true, 'solution'),
    '{"lesson": "01", "ki'
  ].join('\n');
  const { mastery, solved } = parseMastery(text);
  assert.deepEqual([...solved], ['01/task/b', '01/task/c']);
  assert.deepEqual(['bet/a', 'task/b', 'task/c'].map(key => mastery.get(`01/${key}`)), ['sure', 'sure', 'shaky']);
  assert.equal(mastery.size, 3);
  assert.equal(exerciseKey('01', 'bet', 'a'), '01/bet/a');
});

test('a stage of a challenge is a task, but a check of all stages is not', () => {
  const cells = [
    { cell_type: 'markdown', source: '## Stage 3: crashes', metadata: {} },
    codeCell('%natslab challenge check work-queue --stage crashes -- python worker.py'),
    codeCell('%natslab challenge check work-queue -- python worker.py')
  ];
  assert.deepEqual(findExercises({ cells }), [{ kind: 'task', id: 'crashes', index: 1, optional: false, about: 'Stage 3: crashes' }]);
});
