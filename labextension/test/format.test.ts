import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeReplication, formatAlarms, formatBytes, formatCount, formatLabStatus, formatOmitted, formatStaleNote, formatTraffic, hasSevereAlarm, placeholderFor, serverTone } from '../src/panel/format';

/** Replace %1, %2 and so on with the values, as JupyterLab's translation bundles do. */
const interpolate = (text: string, values: unknown[]): string => text.replace(/%(\d)/g, (_, i) => String(values[Number(i) - 1]));
const trans = {
  __: (text: string, ...values: unknown[]) => interpolate(text, values),
  _n: (singular: string, plural: string, n: number, ...values: unknown[]) => interpolate(n === 1 ? singular : plural, [n, ...values])
};

test('formatBytes uses at most three digits', () => {
  assert.deepEqual([0, 39, 999, 1000, 1536, 20 << 20, 5e12].map(formatBytes), ['0 B', '39 B', '999 B', '1 KiB', '1.5 KiB', '20 MiB', '4.5 TiB']);
  assert.equal(formatBytes(-5), '0 B');
});

test('formatCount separates thousands and abbreviates millions', () => {
  assert.deepEqual([0, 999, 1000, 123456, 2_500_000, 1e9].map(formatCount), ['0', '999', '1\u202f000', '123\u202f456', '2.5 M', '1000 M']);
});

test('formatOmitted reports the rows that are not shown', () => {
  assert.equal(formatOmitted({ total: 3, rows: [1, 2, 3] }, trans), '');
  assert.equal(formatOmitted({ total: 1200, rows: [1, 2] }, trans), '1\u202f198 more are not shown');
});

test('serverTone maps each server state to a tone', () => {
  assert.deepEqual(['up', 'down', 'frozen', 'lame duck', 'starting', 'removed'].map(serverTone), ['good', 'bad', 'warn', 'warn', 'off', 'off']);
});

test('alarms are grouped by kind, and only lost quorum and slow consumers are severe', () => {
  const text = (...pairs: [string, string][]) => formatAlarms(pairs.map(([kind, name]) => ({ kind, of: name })), trans).map(alarm => alarm.text);
  assert.deepEqual(text(['quorum', '_meta_']), ['The meta group has no quorum']);
  assert.deepEqual(text(['quorum', 'ORDERS'], ['down', 'n1'], ['quorum', '_meta_'], ['down', 'n3']), [
    'ORDERS and the meta group have no quorum',
    'n1 and n3 are down'
  ]);
  assert.deepEqual(text(...['a', 'b', 'c', 'd', 'e'].map((name): [string, string] => ['frozen', name])), ['a, b, c and 2 more are frozen']);
  assert.deepEqual(text(['odd', 'x']), ['x: odd']);
  assert.equal(hasSevereAlarm([{ kind: 'down', of: 'n1' }]), false);
  assert.equal(hasSevereAlarm([{ kind: 'down', of: 'n1' }, { kind: 'slow', of: 'n2' }]), true);
});

test('the stale note names only the frozen servers behind the data shown', () => {
  const staleNote = (since: string[], ...servers: string[]) => formatStaleNote({ all: false, since }, servers, trans);
  assert.equal(staleNote(['n2'], 'n1', 'n2'), 'n2 is frozen. This is its last report.');
  assert.equal(staleNote(['n2', 'n3'], 'n2', 'n3'), 'n2 and n3 are frozen. These are their last reports.');
  assert.equal(staleNote(['n2', 'n3'], 'n1'), '');
  assert.equal(formatStaleNote({ all: true, since: ['n2'] }, [], trans), 'No server is responding. These are their last reports.');
});

test('a leader that cannot reach a majority is not described as leading', () => {
  const row = { leader: 'n1', domain: '', current: 3, reach: 3, mute: false, replicas: 3 };
  assert.deepEqual(describeReplication(row, trans), ['R3, leader n1']);
  assert.deepEqual(describeReplication({ ...row, current: 2, reach: 2 }, trans), ['R3, leader n1', '2 of 3 current']);
  assert.deepEqual(describeReplication({ ...row, reach: 1 }, trans), ['R3, n1 claims to be leader', 'reaches 1 of 3 replicas: cannot commit (inferred)']);
  assert.equal(describeReplication({ ...row, replicas: 2, reach: 1 }, trans).length, 2);
  assert.deepEqual(describeReplication({ ...row, mute: true, reach: 1 }, trans), ['R3, no leader responds']);
  assert.deepEqual(describeReplication({ ...row, replicas: 1, current: 1, reach: 1, domain: 'edge1' }, trans), ['domain edge1']);
  assert.deepEqual(describeReplication({ ...row, replicas: 1, current: 1, reach: 0, mute: true }, trans), ['n1 is not responding']);
});

test('formatTraffic reports inbound messages of the server as sent by the client', () => {
  assert.equal(formatTraffic({ in: 0, out: 100 }, trans), '100 received');
  assert.equal(formatTraffic({ in: 5, out: 1 }, trans), '5 sent, 1 received');
  assert.equal(formatTraffic({ in: 0, out: 0 }, trans), 'no messages');
});

test('the lab status counts the servers that are up', () => {
  const row = (state: string) => ({ name: state, state, version: '', cluster: '', meta: false, in: 0, out: 0 });
  assert.equal(formatLabStatus({ total: 1, rows: [row('up')] }, { in: 7, out: 0 }, trans), 'NATS 1 server up \u00b7 7 msg/s');
  assert.equal(formatLabStatus({ total: 3, rows: [row('up'), row('down'), row('up')] }, { in: 0, out: 0 }, trans), 'NATS 2 of 3 servers up \u00b7 0 msg/s');
});

test('every phase without a lab has its own problem text and advice', () => {
  const phases = ['no notebook', 'no kernel', 'connecting', 'absent', 'lost', 'dead', 'foreign', 'mute', 'live'] as const;
  const placeholders = phases.map(phase => placeholderFor(phase, false, false, trans));
  placeholders.forEach(placeholder => assert.ok(placeholder && placeholder.problem.endsWith('.') && placeholder.advice));
  assert.equal(new Set(placeholders.map(placeholder => placeholder?.problem)).size, phases.length);
  assert.equal(placeholderFor('live', true, false, trans), null);
  assert.match(placeholderFor('absent', false, true, trans)?.advice ?? '', /busy/);
  assert.equal(placeholderFor('connecting', false, true, trans)?.problem, 'A cell is running.');
});
