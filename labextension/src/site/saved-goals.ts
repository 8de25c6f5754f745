// Keeps the lines of the progress file in the browser's local storage.

const KEY = 'natslab-progress.jsonl';

/** Return the stored file; '' if the browser refuses storage. */
export function readProgress(): string {
  try {
    return localStorage.getItem(KEY) ?? '';
  } catch {
    return '';
  }
}

/** Add a file's lines to the stored ones, which another tab may have changed. Return whether that worked. */
export function writeProgress(text: string): boolean {
  const lines = new Set(`${readProgress()}\n${text}`.split('\n').filter(Boolean));
  try {
    localStorage.setItem(KEY, [...lines, ''].join('\n'));
    return true;
  } catch {
    return false;
  }
}
