import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CARD_MIME } from '../src/mime';
import { groupCells } from '../src/result/groups';
import { combine, readCell } from '../src/result/outputs';

const code = (source: string, metadata = {}) => ({ id: '07-a', cell_type: 'code', source, metadata });
const hidden = (source: string) => code(source, { jupyter: { source_hidden: true } });
const text = (source: string) => ({ id: '07-t', cell_type: 'markdown', source, metadata: {} });
const [experiment, picture, proof] = [code('1'), hidden('%natslab picture acks'), hidden('%%natslab proves It is.')];
const output = (data: Record<string, unknown>, natslab = {}) => ({ type: 'display_data', data, metadata: { natslab } });
const printed = (lines: string) => output({ 'application/vnd.jupyter.stdout': lines });

test('a picture below text, and a proof below a heading, get cards of their own', () => {
  const cells = [experiment, picture, text('So.'), proof, text('Look:'), picture, proof, text('## Next'), proof];
  assert.deepEqual(groupCells(cells), [[0, 1, 3], [5, 6], [8]]);
});

test("a learner's cell below an experiment does not take its card", () => {
  const [added, addedProof] = [experiment, proof].map(cell => ({ ...cell, id: '12ab34cd-1' }));
  assert.deepEqual(groupCells([experiment, added, picture, proof]), [[0, 2, 3], [1]]);
  assert.deepEqual(groupCells([experiment, added, addedProof]), [[0], [1, 2]]); // a teacher's
});

test('a result is tested only if every proof has run and holds', () => {
  const holds = readCell('proves', [output({ 'text/plain': '' }), printed('\u2713 It is.\n')], 0);
  const others = [[printed('\u2713 So is this.'), printed('\n')], [], [printed('Not tried: It is.')]];
  assert.deepEqual(
    others.map(outputs => combine([holds, readCell('proves', outputs, 0)]).isTested),
    [true, false, false]
  );
  assert.equal(combine([readCell('code', [printed('\u2713 It is.')], 0)]).isTested, false);
});

test('a failed proof joins the card only if the answer has already named its cause', () => {
  const answer = output({ [CARD_MIME]: { html: '<p class="nl-unscored">' }, 'text/plain': 'Not scored. A click.' });
  const read = (hint: string, group = [answer]) => {
    const failure = output({ 'application/vnd.jupyter.error': { ename: 'NotProved', evalue: `It is 2.\n${hint}` } });
    return combine([readCell('proves', [failure], 0, group)]);
  };
  assert.deepEqual([read('A click. Resume.').failures, read('A click. Resume.').isTested], [['It is 2.'], false]);
  assert.deepEqual(read('Install a package.').failures, []);
  assert.deepEqual(read('A click. Resume.', []).failures, []);
});

test("a verdict hides a snippet's card only if it says the same", () => {
  const read = (classes: string) => {
    const verdict = output({ 'text/html': `<p class="natslab-note ${classes}">`, 'text/plain': 'Acked.' });
    return readCell('code', [output({ [CARD_MIME]: { html: 'snippet' } }), verdict], 0);
  };
  const [alone, beside] = ['natslab-verdict natslab-replaces-card', 'natslab-verdict'].map(read);
  assert.deepEqual([alone.parts[0]?.kind, beside.parts[0]], ['nothing', null]);
  assert.deepEqual([combine([beside]).verdict, combine([beside]).notes], ['Acked.', []]);
});

test("a job's card, and a picture of another lab, stay in their cell", () => {
  const pictures = [1, 2].map(tape => output({}, { headline: 'H', of: [], tape }));
  const { parts } = readCell('code', [output({ [CARD_MIME]: { html: 'job' } }), ...pictures], 2);
  assert.deepEqual(
    parts.map(part => part?.kind),
    [undefined, undefined, 'picture']
  );
});
