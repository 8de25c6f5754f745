import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { INotebookTracker, NotebookPanel } from '@jupyterlab/notebook';
import { Signal } from '@lumino/signaling';
import { Acts } from '../src/panel/acts';
import { Links } from '../src/panel/links';
import { NotebookActions } from './jupyterlab';
import { FakeKernel, soon } from './kernel';

Object.assign(globalThis, { document: new EventTarget(), window: new EventTarget() });

class FakePanel {
  isDisposed = false;
  disposed = new Signal<this, void>(this);
  content = {};
  context;
  sessionContext;

  constructor(path: string, kernel: FakeKernel | null) {
    this.context = { path };
    const signals = { kernelChanged: new Signal<object, void>({}), sessionChanged: new Signal<object, void>({}) };
    this.sessionContext = { ...signals, session: kernel && { kernel } };
  }

  dispose(): void {
    this.isDisposed = true;
    this.disposed.emit();
  }

  get real(): NotebookPanel {
    return this as unknown as NotebookPanel;
  }
}

class Notebooks {
  panels: FakePanel[] = [];
  currentWidget: FakePanel | null = null;
  widgetAdded = new Signal<this, FakePanel>(this);
  currentChanged = new Signal<this, FakePanel>(this);
  links = new Links(this as unknown as INotebookTracker, Promise.resolve('page'));

  forEach(visit: (panel: FakePanel) => void): void {
    this.panels.forEach(visit);
  }

  find(wanted: (panel: FakePanel) => boolean): FakePanel | undefined {
    return this.panels.find(wanted);
  }

  async open(path: string, kernel: FakeKernel | null): Promise<FakePanel> {
    const panel = new FakePanel(path, kernel);
    this.panels.push(panel);
    this.widgetAdded.emit(panel);
    this.show(panel);
    await soon();
    return panel;
  }

  show(panel: FakePanel): void {
    this.currentWidget = panel;
    this.currentChanged.emit(panel);
  }
}

const STATE = { op: 'state', seq: 1, version: 1, lab: null };

test('two views of a notebook have one link, until the last of them is closed', async () => {
  const notebooks = new Notebooks();
  const { links } = notebooks;
  const kernel = new FakeKernel();
  const first = await notebooks.open('a.ipynb', kernel);
  const second = await notebooks.open('a.ipynb', kernel);
  assert.equal(kernel.comms.length, 1);
  assert.equal(links.of(first.real), links.of(second.real));
  first.dispose();
  kernel.comm.say(STATE);
  assert.equal(links.active?.phase, 'live');
  second.dispose();
  assert.ok(kernel.comm.isDisposed);
  assert.equal(links.of(second.real), null);
});

test('of two notebooks that share a kernel the one that may use comms speaks for both', async () => {
  const notebooks = new Notebooks();
  const { links } = notebooks;
  const [one, other] = [new FakeKernel('shared'), new FakeKernel('shared')];
  other.handleComms = false;
  await notebooks.open('a.ipynb', one);
  await notebooks.open('b.ipynb', other);
  one.comm.say(STATE);
  assert.equal(links.active?.phase, 'live');
  assert.equal(other.comms.length, 0);
  // What a cell asks for is put beside the notebook that is looked at.
  const asked: string[] = [];
  links.docked.connect((_, { panel, view }) => asked.push(`${panel.context.path} ${view}`));
  one.comm.say({ op: 'dock', view: 'raft', of: [], side: 'right' });
  assert.deepEqual(asked, ['b.ipynb raft']);
});

test('only the kernel that is looked at sends news', async () => {
  const notebooks = new Notebooks();
  const [one, other] = [new FakeKernel('one'), new FakeKernel('other')];
  const first = await notebooks.open('a.ipynb', one);
  await notebooks.open('b.ipynb', other);
  one.comm.say(STATE);
  other.comm.say(STATE);
  const watching = (kernel: FakeKernel) => kernel.comm.sent.filter(({ op }) => op === 'watch').at(-1)?.on;
  assert.deepEqual([watching(one), watching(other)], [false, true]);
  notebooks.show(first);
  assert.deepEqual([watching(one), watching(other)], [true, false]);
});

test('a kernel is busy in whichever of its notebooks the cell runs, and not after its end', async () => {
  const notebooks = new Notebooks();
  const { links } = notebooks;
  const kernel = new FakeKernel();
  const { content } = await notebooks.open('a.ipynb', kernel);
  await notebooks.open('a.ipynb', kernel);
  NotebookActions.executionScheduled.emit({ notebook: content });
  assert.ok(links.busy);
  NotebookActions.executed.emit({ notebook: content });
  assert.ok(!links.busy);
  NotebookActions.executionScheduled.emit({ notebook: content });
  kernel.become('restarting');
  assert.ok(!links.busy);
});

test('a line whose kernel restarts has failed, and no longer runs', async () => {
  const notebooks = new Notebooks();
  const kernel = new FakeKernel();
  const panel = await notebooks.open('a.ipynb', kernel);
  const trans = { __: (text: string) => text };
  const acts = new Acts(notebooks.links, trans as never);
  Object.assign(kernel, { requestExecute: () => ({ done: Promise.reject(new Error('Canceled')) }) });
  assert.equal((await acts.load(panel.real)).failed, true);
  assert.deepEqual(
    acts.shown.map(({ running, failed, said }) => ({ running, failed, said })),
    [{ running: false, failed: true, said: 'The kernel has gone away.' }]
  );
});
