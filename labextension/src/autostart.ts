// Starts a lab as soon as natslab is loaded in a kernel, if the `autostart` setting is on.

import { runInBackground } from './background';
import type { KernelLink } from './panel/link';
import { UP } from './panel/commands';
import type { IWorkbench } from './tokens';

const SNAPSHOT_DELAY_MS = 700; // until the panel's snapshot reflects what a cell has done

/** From now on, run `natslab up` in the active kernel when it has just loaded natslab, if the setting allows it. */
export function enableAutostart({ links, runner, settings }: Pick<IWorkbench, 'links' | 'runner' | 'settings'>): void {
  let pendingLink: KernelLink | null = null;
  /** Once no cell is running, schedule the start of a lab for the pending link, unless it has one by then. */
  const startWhenIdle = (): void => {
    const link = pendingLink;
    if (!link || links.busy) {
      return; // the running cell may start a lab itself
    }
    pendingLink = null;
    setTimeout(() => {
      if (settings.autostart && link === links.active && link.phase === 'live' && !link.state?.lab && !links.busy) {
        runInBackground(runner.run(UP, link));
      }
    }, SNAPSHOT_DELAY_MS);
  };
  links.loaded.connect((_, link) => {
    pendingLink = link;
    startWhenIdle();
  });
  links.activeChanged.connect(startWhenIdle);
}
