// The history of commands run by clicks: its entries, and how many are kept.

const MAX_ENTRIES = 8; // per kernel

/** A command that a click ran, and its result. */
export interface HistoryEntry {
  n: number;
  line: string; // the command as typed in a cell
  kernel: string; // the kernel's id; "" if there was none
  lab: number; // the lab's start time in Unix seconds; 0 if there was none
  running: boolean;
  output: string; // or the error text
  hint: string;
  failed: boolean;
  /** The kernel's number for the action, if a click in a view ran it. */
  act?: number;
}

/** Return the first MAX_ENTRIES entries of each kernel, from a list that is sorted newest first. */
export function trimHistory(entries: HistoryEntry[]): HistoryEntry[] {
  const counts = new Map<string, number>();
  return entries.filter(({ kernel }) => {
    const count = (counts.get(kernel) ?? 0) + 1;
    counts.set(kernel, count);
    return count <= MAX_ENTRIES;
  });
}

/** Return whether an entry belongs to a lab that started before `labStart` (Unix seconds). */
export function isFromEarlierLab(entry: HistoryEntry, labStart: number): boolean {
  return entry.lab > 0 && entry.lab < labStart;
}
