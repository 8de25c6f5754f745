import assert from 'node:assert/strict';
import { test } from 'node:test';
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
