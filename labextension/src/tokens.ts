// The token through which the other plugins get the workbench's shared services.

import type { TranslationBundle } from '@jupyterlab/translation';
import { Token } from '@lumino/coreutils';
import type { CommandRunner } from './panel/runner';
import type { Lessons } from './panel/lessons';
import type { KernelLinks } from './panel/links';
import type { PanelState } from './panel/page';
import type { Settings } from './settings';

export interface IWorkbench {
  readonly trans: TranslationBundle;
  readonly links: KernelLinks;
  readonly runner: CommandRunner;
  readonly lessons: Lessons;
  readonly panelState: PanelState;
  readonly settings: Settings;
}

export const IWorkbench = new Token<IWorkbench>('natslab:IWorkbench', 'The kernels and labs that natslab looks at.');
