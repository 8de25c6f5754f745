// The React context that gives the panel's components the translator, the workbench's services and the saved state.

import type { TranslationBundle } from '@jupyterlab/translation';
import { createContext, useContext } from 'react';
import type { CommandRunner } from './runner';
import type { KernelLink } from './link';
import type { Lessons } from './lessons';
import type { KernelLinks } from './links';
import type { PanelState } from './page';
import type { CurrentTarget } from './wire';

/** The services available to every component of the panel. */
export interface PanelContext {
  trans: TranslationBundle;
  runner: CommandRunner;
  links: KernelLinks;
  lessons: Lessons;
  panelState: PanelState;
  /** Execute a JupyterLab command. */
  execute(id: string, args?: Record<string, string | string[]>): void;
  /** Whether views can be docked beside the notebook. */
  canDock: boolean;
}

const Context = createContext<PanelContext | null>(null);
export const PanelProvider = Context.Provider;

/** Return the panel's context; throw outside a PanelProvider. */
export function usePanel(): PanelContext {
  const context = useContext(Context);
  if (!context) {
    throw new Error('The panel is not set up.');
  }
  return context;
}

/** Return the active kernel's link; throw if there is none, so use this only in parts that need a live kernel. */
export function useLink(): KernelLink {
  const link = usePanel().links.active;
  if (!link) {
    throw new Error('No kernel is shown.');
  }
  return link;
}

/** Return the lab or attached NATS that the panel shows, or null. */
export function useTarget(): CurrentTarget | null {
  return usePanel().links.active?.state?.lab ?? null;
}
