import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AnimationClock } from '../src/stage/clock';

test('an animation that starts another does not add a second loop', () => {
  const requested: FrameRequestCallback[] = [];
  globalThis.requestAnimationFrame = callback => requested.push(callback);
  const clock = new AnimationClock(() => true);
  clock.add(() => {
    clock.add(() => true);
    return false;
  });
  requested.pop()?.(0);
  assert.equal(requested.length, 1);
});
