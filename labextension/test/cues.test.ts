import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ICell } from '@jupyterlab/nbformat';
import { cueAt, findStart, isExperiment, selectionLeads } from '../src/pane/cues';

const text = (source: string) => ({ cell_type: 'markdown', source, metadata: {} }) as ICell;
const code = (source: string, ...tags: string[]) => ({ cell_type: 'code', source, metadata: { tags } }) as ICell;
const lesson = [
  text('# Title'),
  code('%load_ext natslab\n%natslab up'),
  text('## Two pictures'),
  code('%nats pub a 1'),
  code('%natslab picture routing'),
  code('\n%%natslab proves It arrived.'),
  code('%nats pub b 2\n%natslab picture queue jobs'),
  text('An explanation.'),
  text('## No picture'),
  code('%natslab down\n%natslab up --servers 3'),
  text('## A task'),
  code('%%natslab check it\n# hint: Try `%natslab picture acks ORDERS`.')
];

test('a cell gets the next picture of its section, or else the nearest', () => {
  const views = lesson.map((_, i) => cueAt(lesson, i)?.view);
  assert.deepEqual(views, [...Array(6).fill('routing'), ...Array(4).fill('queue'), 'acks', 'acks']);
  assert.deepEqual([7, 9].map(i => cueAt(lesson, i)?.of), [['jobs'], []]);
  assert.equal(cueAt([text('%natslab picture routing'), code('# %natslab picture routing')], 0), null);
});

const describeCues = (cells: ICell[]) => cells.map((_, i) => cueAt(cells, i)).map(cue => [cue?.view, ...(cue?.of ?? [])].join(' '));

test('no picture is taken across a heading of any level', () => {
  const cells = [code('%natslab up'), text('### One'), code('%natslab picture mirrors A'), code('promote()'), text('### Two'), code('%natslab picture raft B')];
  assert.deepEqual(describeCues(cells), ['mirrors', 'mirrors A', 'mirrors A', 'mirrors A', 'raft B', 'raft B']);
  assert.ok(selectionLeads(cells, 4, -1));
});

test('a view in the metadata applies to its experiment, and to later ones that have no picture', () => {
  const named = { ...code('put()'), metadata: { natslab: { view: "kv 'A'" } } } as ICell;
  const picture = code('%natslab picture raft');
  const cells = [code('%%natslab predict it'), named, code('%%natslab answer it 1'), code('kill()'), picture, code('heal()'), named, code('get()')];
  assert.deepEqual(describeCues(cells), ['kv A', 'kv A', 'kv A', 'raft', 'raft', 'raft', 'kv A', 'kv A']);
});

test('filters are read as the kernel reads them', () => {
  const filters = (source: string) => cueAt([code(source)], 0)?.of;
  assert.deepEqual(filters("%natslab picture routing 'a.*' --film  # note"), ['a.*']);
  assert.deepEqual(filters('shown = %natslab view raft --dock right ORDERS'), ['ORDERS']);
  assert.deepEqual(filters('%natslab picture acks ORDERS run-{=n}'), []);
  assert.equal(filters('%natslab picture {=name}'), undefined);
  assert.equal(cueAt([code('%natslab picture raft', 'more-detail')], 0)?.detail, true);
});

test('the view stays while the learner looks at a result', () => {
  assert.deepEqual([3, 5, 6, 7, 8, 9].map(i => selectionLeads(lesson, i, 4)), [true, false, false, false, true, true]);
  assert.deepEqual([lesson[3], lesson[5], code('x = 1', 'check')].map(isExperiment), [true, false, false]);
});

test('the lab is started by the nearest cell above, or else by the first', () => {
  assert.deepEqual([0, 8, 11].map(i => findStart(lesson, i)?.index), [1, 1, 9]);
});
