import assert from 'node:assert/strict';
import { test } from 'node:test';
import { folderOf, isFinished, isLesson, lessonTitle, positionOf, progressOf, ranAsExpected } from '../src/panel/progress';
import { buildNotebook, TEMPLATES } from '../src/templates';

test('lessons are recognised and titled by their numbered file names', () => {
  assert.ok(isLesson('01-publish-subscribe.ipynb') && isLesson('notebooks/19-key-value.ipynb'));
  assert.ok(!isLesson('Untitled.ipynb') && !isLesson('1-x.ipynb') && !isLesson('01-x.txt') && !isLesson('a01-x.ipynb'));
  assert.equal(lessonTitle('02-subjects-and-wildcards.ipynb'), 'Subjects and wildcards');
  assert.equal(lessonTitle('34-tls.ipynb', [{ cell_type: 'markdown', source: ['# TLS and JWT\n', '## More'], metadata: {} }]), 'TLS and JWT');
  assert.equal(folderOf('a/b/01-x.ipynb'), 'a/b/');
  assert.equal(folderOf('01-x.ipynb'), '');
});

test('progress counts the code cells that the learner ran, not stored outputs', () => {
  const cells = [
    { cell_type: 'code', id: '24-01', execution_count: 1 },
    { cell_type: 'markdown', id: '24-02' },
    { cell_type: 'code', id: '24-c-00', execution_count: 2 }
  ];
  const progressWith = (natslab: unknown) => progressOf({ cells, metadata: { natslab } } as never, 'notebooks/24-raft.ipynb');
  assert.deepEqual(progressWith(undefined), { done: 0, total: 2 });
  assert.deepEqual(progressWith({ ran: ['24-01', '24-02', '24-77'] }), { done: 1, total: 2 });
  assert.deepEqual(progressWith({ ran: 'nonsense' }), { done: 0, total: 2 });
});

test('cells that the learner added do not count towards progress', () => {
  const cells = ['24-01', '5f0c2a9e', '24', '23-01', undefined].map(id => ({ cell_type: 'code', id }));
  const ran = ['24-01', '5f0c2a9e', '23-01'];
  assert.deepEqual(progressOf({ cells, metadata: { natslab: { ran } } } as never, '24-raft-Copy1.ipynb'), { done: 1, total: 1 });
  assert.deepEqual(progressOf({ cells, metadata: {} } as never, '30-mine.ipynb'), { done: 0, total: 0 });
});

test('the end of a lesson is reached when its last cell and half of all have run', () => {
  const cells = ['01-a', '01-b', '01-c', '01-d', 'mine'].map(id => ({ cell_type: 'code', id }));
  const after = (...ran: string[]) => positionOf({ cells, metadata: { natslab: { ran } } } as never, '01-x.ipynb');
  assert.deepEqual(after(), { lastRun: '', reachedEnd: false, finishedEarlier: false });
  assert.deepEqual(after('01-c', '01-a', 'mine'), { lastRun: '01-c', reachedEnd: false, finishedEarlier: false });
  assert.deepEqual(after('01-d'), { lastRun: '01-d', reachedEnd: false, finishedEarlier: false });
  assert.deepEqual(after('01-a', '01-d'), { lastRun: '01-d', reachedEnd: true, finishedEarlier: true });
});

test('a lesson is finished by its tasks, or by what an earlier release recorded', () => {
  const cells = [{ cell_type: 'code', id: '01-a' }];
  const position = (natslab: object) => positionOf({ cells, metadata: { natslab } } as never, '01-x.ipynb');
  const [start, end, earlier] = [{}, { ran: ['01-a'], finished_earlier: false }, { ran: ['01-a'] }].map(position);
  const [done, open, skipped] = [{ solved: true, optional: false }, { solved: false, optional: false }, { solved: false, optional: true }];
  const cases = [[], [done], [done, open], [done, skipped], [skipped]];
  assert.deepEqual(cases.map(tasks => isFinished(start, tasks)), [false, true, false, false, false]);
  assert.deepEqual(cases.map(tasks => isFinished(end, tasks)), [true, true, false, true, false]);
  assert.ok(cases.every(tasks => isFinished(earlier, tasks)));
});

test('only a cell tagged raises-exception may fail and still count', () => {
  assert.ok(ranAsExpected(true, undefined) && ranAsExpected(false, ['check', 'raises-exception']));
  assert.ok(!ranAsExpected(false, undefined) && !ranAsExpected(false, ['check']) && !ranAsExpected(false, 'raises-exception'));
});

test('buildNotebook returns a valid notebook with unique cell ids', () => {
  const notebook = buildNotebook(TEMPLATES.lab, 'python3', 'Python 3');
  assert.equal(notebook.nbformat, 4);
  assert.equal(new Set(notebook.cells.map(cell => cell.id)).size, TEMPLATES.lab.length);
  assert.match(String(notebook.cells[0].source), /^%load_ext natslab\n%natslab up$/);
});
