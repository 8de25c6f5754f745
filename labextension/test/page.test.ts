import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getPageId } from '../src/panel/page';

/** Install fake `sessionStorage` and `navigator.locks` globals; with a null `storage`, access to it throws. */
function stubBrowser(storage: object | null, locks: object | undefined): void {
  /** Throw as a browser does when it denies access. */
  const denied = (): never => {
    throw new Error('SecurityError');
  };
  Object.defineProperty(globalThis, 'sessionStorage', { configurable: true, get: () => storage ?? denied() });
  Object.defineProperty(globalThis, 'navigator', { configurable: true, value: { locks } });
}

/** Return an in-memory replacement for sessionStorage. */
function createStorage(): object {
  const items = new Map<string, string>();
  return { getItem: (key: string) => items.get(key) ?? null, setItem: (key: string, value: string) => items.set(key, value) };
}

test('a page keeps its id across reloads, and a duplicated tab gets a new one', async () => {
  const held = new Set<string>();
  const locks = {
    async request(name: string, _: object, use: (lock: object | null) => unknown) {
      const free = !held.has(name);
      held.add(name);
      await use(free ? {} : null);
    }
  };
  stubBrowser(createStorage(), locks);
  const first = await getPageId();
  const copy = await getPageId();
  assert.notEqual(copy, first, 'the first page still holds the lock');
  held.clear();
  assert.equal(await getPageId(), copy, 'after a reload');
});

test('a page gets an id even if storage or locks are denied or missing', async () => {
  stubBrowser(null, undefined);
  assert.ok(await getPageId());
  stubBrowser(null, { request: () => Promise.reject(new Error('SecurityError')) });
  assert.ok(await getPageId());
  stubBrowser(createStorage(), undefined);
  assert.equal(await getPageId(), await getPageId());
});
