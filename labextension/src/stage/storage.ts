// Where the user's choices are remembered.

/** Return the browser's local storage or, where that is blocked, one that lasts as long as the page. */
export function openStorage(): Pick<Storage, 'getItem' | 'setItem'> {
  try {
    return localStorage;
  } catch {
    const items = new Map<string, string>();
    return { getItem: key => items.get(key) ?? null, setItem: (key, value) => void items.set(key, value) };
  }
}
