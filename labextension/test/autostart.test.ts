import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { Signal } from '@lumino/signaling';
import { enableAutostart } from '../src/autostart';

test('autostart starts a lab after natslab is loaded, unless a cell starts one', t => {
  mock.timers.enable({ apis: ['setTimeout'] });
  t.after(() => mock.timers.reset());
  const link = { phase: 'live', state: { lab: null as object | null } };
  const links = { loaded: new Signal<object, object>({}), activeChanged: new Signal<object, void>({}), active: link, busy: false };
  let started = 0;
  const runner = { run: async () => ++started };
  enableAutostart({ links, runner, settings: { autostart: true } } as never);
  /** Emit a state change, and let the autostart delay pass. */
  const emitUpdate = (): void => {
    links.activeChanged.emit();
    mock.timers.tick(5000);
  };
  emitUpdate();
  assert.equal(started, 0, 'natslab was not just loaded: a page reload, or the user stopped the lab');
  links.loaded.emit(link);
  emitUpdate();
  assert.equal(started, 1);
  links.busy = true;
  links.loaded.emit(link);
  emitUpdate();
  links.busy = false;
  link.state.lab = {};
  emitUpdate();
  assert.equal(started, 1, 'the cell has started a lab');
});
