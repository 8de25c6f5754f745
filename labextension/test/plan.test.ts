import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ICell } from '@jupyterlab/nbformat';
import { RunHistory } from '../src/resume/history';
import { cellsToResume, neededCells, solutionIndex } from '../src/resume/plan';

const text = (id: string, source: string, metadata = {}) => ({ id, cell_type: 'markdown', source, metadata });
const code = (id: string, source = 'pass', metadata = {}) => ({ id, cell_type: 'code', source, metadata });
const lesson = [
  text('title', '# Title'),
  code('load'),
  code('recall', '%natslab recall'),
  text('aside', '## Aside', { tags: ['skippable'] }),
  code('optional'),
  text('main', 'Before.\n\n## Main'),
  code('predict', '%%natslab predict copies\nHow many?'),
  code('publish'),
  text('listing', '```\n# a comment\n```', { tags: ['skippable'] }),
  code('answer', '%%natslab answer copies 1'),
  code('proof', '\n%%natslab proves It works.'),
  text('task', '## Your turn', { natslab: { needs: ['load'] } }),
  code('setup'),
  code('gap', 'pass', { nbgrader: { solution: true } }),
  code('check', '%%natslab check task'),
  text('end', '## End'),
  code('down')
] as ICell[];
const at = (id: string, cells = lesson) => cells.findIndex(cell => cell.id === id);
const needed = (id: string, cells = lesson) => neededCells(cells, at(id, cells)).map(i => cells[i].id);

test('a section needs all earlier ones that cannot be skipped, without their exercises', () => {
  assert.deepEqual(needed('down'), ['load', 'publish', 'proof', 'setup', 'gap']);
  assert.deepEqual(needed('optional'), ['load']);
  assert.deepEqual(needed('title'), []);
});

test('a prediction is asked again only if its answer is still to come', () => {
  assert.deepEqual(needed('answer'), ['load', 'predict', 'publish']);
  assert.deepEqual(needed('proof'), ['load', 'publish']);
});

test('a section that lists its needs gets only those, unless one of them was deleted', () => {
  assert.deepEqual(needed('gap'), ['load', 'setup']);
  assert.deepEqual(needed('gap', lesson.map(cell => (cell.id === 'load' ? { ...cell, id: 'mine' } : cell))), ['mine', 'publish', 'proof', 'setup']);
});

test('cells that the learner added, and commands for a class, are not rerun', () => {
  const cells = [text('01-title', '# A'), code('01-up'), code('scratch'), code('01-push', '%natslab class push kill n2'), code('01-here')] as ICell[];
  assert.deepEqual(neededCells(cells, 4, '01-'), [1]);
  assert.deepEqual(neededCells(cells, 4, '02-'), [1, 2], 'a lesson that was never stored has no such ids');
});

test('a check belongs to the solution above it in its section', () => {
  assert.equal(solutionIndex(lesson, at('check')), at('gap'));
  assert.equal(solutionIndex(lesson, at('down')), at('down'));
});

test('grading and exploring use labs of their own, so they are not repeated', () => {
  const cells = [code('load'), code('grade', '%natslab challenge check a -- b'), code('search', '%natslab explore a -- b'), code('next')];
  assert.deepEqual(neededCells(cells as ICell[], 3), [0]);
});

test('resuming also runs what later sections need, unless they only stop the lab', () => {
  const resumed = (...ending: object[]) => {
    const cells = [...lesson.slice(0, at('end')), ...ending] as ICell[];
    return cellsToResume(cells, at('gap')).map(i => cells[i].id);
  };
  assert.deepEqual(resumed(text('end', '## End'), code('more')), ['load', 'publish', 'proof', 'setup']);
  assert.deepEqual(resumed(text('end', '## End', { natslab: { needs: ['optional', 'gap'] } }), code('more')), ['load', 'optional', 'setup']);
  assert.deepEqual(resumed(text('end', '## End'), code('down', '%natslab down')), ['load', 'setup']);
});

test('a failure is traced to a skipped or a repeated cell, but not in code of the learner', () => {
  const history = new RunHistory();
  const diagnose = (id: string, cells = lesson) => history.diagnose(cells, at(id, cells), '', 1);
  const reloaded = lesson.map(cell => ({ ...cell, execution_count: 1 })) as ICell[];
  assert.deepEqual(diagnose('publish', reloaded), { kind: 'changed' }, 'the page may have missed the runs');
  history.clear();
  assert.deepEqual(diagnose('publish', reloaded), { kind: 'skipped', index: at('load') });
  history.record('load', 2);
  assert.deepEqual(diagnose('publish'), { kind: 'changed' });
  assert.deepEqual(diagnose('check'), { kind: 'skipped', index: at('setup') });
  ['publish', 'setup', 'gap'].forEach(id => history.record(id, 2));
  assert.deepEqual(diagnose('publish'), { kind: 'repeated' });
  assert.deepEqual([diagnose('gap'), diagnose('check')], [null, null]);
});
