// The id of this browser page (stable across reloads, different in each tab), and the panel's saved state.

import type { IStateDB } from '@jupyterlab/statedb';
import { UUID } from '@lumino/coreutils';
import { runInBackground } from '../background';

const STORAGE_KEY = 'natslab-page';

/**
 * Try to lock a page id for the life of this page. Resolve to false if another tab holds it, as happens in a duplicated
 * tab, which inherits sessionStorage; to true otherwise, also if locks are unavailable.
 */
function claimId(id: string): Promise<boolean> {
  return new Promise(resolve => {
    const forever = new Promise(() => undefined); // holds the lock until the page is closed
    const request = navigator.locks?.request(`${STORAGE_KEY}/${id}`, { ifAvailable: true }, lock => {
      resolve(lock !== null);
      return lock ? forever : undefined;
    });
    // There are no locks without HTTPS, and a browser may deny them, as it may deny storage.
    request ? request.catch(() => resolve(true)) : resolve(true);
  });
}

/** Store `newId` in sessionStorage if given, and return the stored id; null if there is none or storage is denied. */
function storedId(newId?: string): string | null {
  try {
    if (newId) {
      sessionStorage.setItem(STORAGE_KEY, newId);
    }
    return sessionStorage.getItem(STORAGE_KEY);
  } catch {
    return null; // a reloaded page then gets a new id
  }
}

/** Return this page's id: the stored one, unless another tab holds it; otherwise a new one, which is stored. */
export async function getPageId(): Promise<string> {
  const previous = storedId();
  if (previous && (await claimId(previous))) {
    return previous;
  }
  const id = UUID.uuid4();
  storedId(id);
  await claimId(id);
  return id;
}

/** Which sections of the panel are collapsed; saved in JupyterLab's state database. */
export class PanelState {
  private closed = new Set<string>();

  constructor(private db: IStateDB | null) {}

  /** Read the collapsed sections from the database; none if that fails. */
  async load(): Promise<void> {
    const saved = await this.db?.fetch('natslab:panel').catch(() => undefined);
    const closed = (saved as { closed?: string[] } | undefined)?.closed;
    this.closed = new Set(Array.isArray(closed) ? closed : []);
  }

  /** Return whether a section is expanded, which is the default. */
  isOpen(section: string): boolean {
    return !this.closed.has(section);
  }

  /** Collapse or expand a section, and save the state in the background. */
  toggle(section: string): void {
    if (!this.closed.delete(section)) {
      this.closed.add(section);
    }
    if (this.db) {
      runInBackground(this.db.save('natslab:panel', { closed: [...this.closed] }));
    }
  }
}
