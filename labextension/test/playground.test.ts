import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findCommonStart, replaceLastWord } from '../src/playground/command-line';
import { Connection } from '../src/playground/connection';

void test('a kernel that misses a renewal interrupts the page and fails its requests', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  Object.assign(globalThis, { window: { setInterval, addEventListener: () => undefined } });
  let deliver: (message: object) => void = () => undefined;
  const model = { on: (_: string, listener: typeof deliver) => (deliver = listener), send: () => undefined };
  const connection = new Connection(model as never, new AbortController().signal);
  const interruptions: string[] = [];
  connection.onInterruption = reason => interruptions.push(reason);
  connection.attend(true);
  deliver({ op: 'panel' });
  t.mock.timers.tick(5000);
  assert.equal(interruptions.length, 0);

  const reply = connection.request({ action: 'code' });
  t.mock.timers.tick(5000);
  assert.deepEqual(interruptions, ['silent']);
  assert.ok((await reply).error);
});

void test('a completion replaces only the last word, and quotes it if necessary', () => {
  assert.equal(replaceLastWord('nats str', 'stream', true), 'nats stream ');
  assert.equal(replaceLastWord('nats sub ', 'orders.>', true), "nats sub 'orders.>' ");
  assert.equal(replaceLastWord("kv get 'a b' 'my k", 'my key', false), "kv get 'a b' 'my key");
  assert.equal(replaceLastWord('kv get it', "it's", true), "kv get 'it'\\''s' ");
  assert.equal(findCommonStart(['stream', 'stop', 'status']), 'st');
  assert.equal(findCommonStart([]), '');
});
