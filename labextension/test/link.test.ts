import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { KernelLink } from '../src/panel/link';
import { FakeKernel, flushPromises, waitUntil } from './kernel';

const STATE = { op: 'state', seq: 1, version: 1, lab: null };

/** Return a link to a fake kernel, after it has had time to open its comm. */
async function createLink(kernel: FakeKernel): Promise<KernelLink> {
  const link = new KernelLink(kernel.connection, Promise.resolve('page'));
  await flushPromises();
  return link;
}

test('a link is absent when the kernel closes the comm, and live after the first snapshot', async () => {
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  assert.equal(link.phase, 'connecting');
  assert.deepEqual(kernel.comm.opened, { version: 1, client: 'page' });
  kernel.comm.closeFromKernel();
  assert.equal(link.phase, 'absent');
  kernel.emitHello();
  assert.equal(link.phase, 'connecting', 'natslab is loaded, although its first snapshot may take seconds');
  await waitUntil(() => kernel.comms.length === 2);
  kernel.comm.receive(STATE);
  assert.equal(link.phase, 'live');
});

test('a link that is loading survives a late refusal and a broken connection, but not a restart', async () => {
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  kernel.emitHello();
  kernel.comm.closeFromKernel();
  assert.ok(link.isLoading);
  await waitUntil(() => kernel.comms.length === 2);
  kernel.connectionStatusChanged.emit('connecting');
  kernel.connectionStatusChanged.emit('connected');
  await waitUntil(() => kernel.comms.length === 3);
  kernel.setStatus('restarting');
  kernel.setStatus('idle');
  assert.deepEqual([link.phase, link.isLoading], ['absent', false]);
});

test('a kernel that does not answer is tried twice, then marked mute', async () => {
  mock.timers.enable({ apis: ['setTimeout'] });
  try {
    const kernel = new FakeKernel();
    const link = await createLink(kernel);
    kernel.status = 'busy';
    mock.timers.tick(60_000);
    await flushPromises();
    assert.equal(kernel.comms.length, 1, 'a busy kernel may still answer');
    kernel.status = 'idle';
    for (const comms of [2, 2, 2]) {
      mock.timers.tick(8000);
      await flushPromises();
      assert.equal(kernel.comms.length, comms);
    }
    assert.equal(link.phase, 'mute');
    kernel.setStatus('restarting');
    kernel.setStatus('idle');
    assert.equal(link.phase, 'mute');
    // A hello makes a mute kernel usable again.
    kernel.emitHello();
    await flushPromises();
    kernel.comm.receive(STATE);
    assert.equal(link.phase, 'live');
  } finally {
    mock.timers.reset();
  }
});

test('a connection that does not handle comms is mute at once', async () => {
  const kernel = new FakeKernel();
  kernel.handleComms = false;
  assert.equal((await createLink(kernel)).phase, 'mute');
  assert.equal(kernel.comms.length, 0);
});

test('natslab is found if it was loaded while the connection was broken', async () => {
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  kernel.comm.closeFromKernel();
  kernel.connectionStatusChanged.emit('connecting');
  kernel.connectionStatusChanged.emit('connected');
  await waitUntil(() => kernel.comms.length === 2);
  kernel.comm.receive(STATE);
  assert.equal(link.phase, 'live');
});

test('no comm is opened to a kernel of another language', async () => {
  const kernel = new FakeKernel('k1', 'R');
  const link = await createLink(kernel);
  assert.equal(link.phase, 'foreign');
  assert.equal(kernel.comms.length, 0);
  kernel.setStatus('restarting');
  kernel.setStatus('idle');
  assert.equal(link.phase, 'foreign');
});

test('requests resolve, reject with the error, or reject when the kernel restarts', async () => {
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  kernel.comm.receive(STATE);
  const accepted = link.request('run', { line: 'natslab up' });
  const refused = link.request('run', { line: 'natslab upp' });
  const interrupted = link.request('run', { line: 'natslab down' });
  const [up, upp] = kernel.comm.sent.filter(({ op }) => op === 'run').map(({ id }) => id);
  kernel.comm.receive({ op: 'answer', id: upp, error: 'There is no verb upp.', hint: 'up' });
  kernel.comm.receive({ op: 'answer', id: up, said: 'The lab is up: n1.', lab: 1 });
  assert.equal((await accepted).said, 'The lab is up: n1.');
  await assert.rejects(refused, { message: 'There is no verb upp.', hint: 'up' });
  kernel.setStatus('restarting');
  await assert.rejects(interrupted, { message: '' });
  assert.equal(link.phase, 'lost');
  kernel.setStatus('idle');
  assert.equal(link.phase, 'absent');
});

test('loaded is emitted when natslab has just been loaded, not when it was already there', async () => {
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  let loaded = 0;
  link.loaded.connect(() => loaded++);
  kernel.comm.receive(STATE);
  assert.equal(loaded, 0, 'natslab was loaded before the page connected');
  kernel.setStatus('restarting');
  kernel.setStatus('idle');
  kernel.emitHello();
  await waitUntil(() => kernel.comms.length === 2);
  kernel.comm.receive({ ...STATE, seq: 2 });
  kernel.comm.receive({ ...STATE, seq: 3 });
  assert.equal(loaded, 1);
});

test('an overloaded kernel that answers after the last try is live after all', async context => {
  context.mock.timers.enable({ apis: ['setTimeout'] });
  const kernel = new FakeKernel();
  const link = await createLink(kernel);
  kernel.status = 'idle';
  while (link.phase !== 'mute') {
    context.mock.timers.tick(8000);
    await flushPromises();
  }
  kernel.comm.receive(STATE);
  assert.equal(link.phase, 'live');
  kernel.setStatus('restarting');
  kernel.setStatus('idle');
  assert.equal(link.phase, 'absent');
});
