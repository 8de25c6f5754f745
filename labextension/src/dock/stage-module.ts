// Imports the stage code that the kernel's natslab sends, once for all docked views.

import type { Model } from '../stage/wire';

interface StageModule {
  default: { render(props: { model: Model; el: HTMLElement; signal?: AbortSignal }): () => void };
}

const cache = new Map<string, Promise<StageModule>>();

/** Import the JavaScript source `esm` as a module. The latest source is cached, unless its import fails. */
export function importStage(esm: string): Promise<StageModule> {
  let loading = cache.get(esm);
  if (!loading) {
    const url = URL.createObjectURL(new Blob([esm], { type: 'text/javascript' }));
    loading = (import(/* webpackIgnore: true */ url) as Promise<StageModule>).finally(() => URL.revokeObjectURL(url));
    cache.clear(); // drop the module of another natslab version
    cache.set(esm, loading);
    loading.catch(() => cache.delete(esm)); // let the next view try again
  }
  return loading;
}
