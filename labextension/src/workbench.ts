// The core plugin, which provides the shared services: kernel links, the command runner, lessons and settings.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { Notification } from '@jupyterlab/apputils';
import { INotebookTracker } from '@jupyterlab/notebook';
import { ISettingRegistry } from '@jupyterlab/settingregistry';
import { IStateDB } from '@jupyterlab/statedb';
import { ITranslator, nullTranslator } from '@jupyterlab/translation';
import { requestFailed } from './background';
import { enableAutostart } from './autostart';
import { PLUGIN_ID } from './ids';
import { CommandRunner } from './panel/runner';
import { Lessons } from './panel/lessons';
import { KernelLinks } from './panel/links';
import { getPageId, PanelState } from './panel/page';
import { Settings } from './settings';
import { IWorkbench } from './tokens';

export const workbenchPlugin: JupyterFrontEndPlugin<IWorkbench> = {
  id: PLUGIN_ID,
  description: 'Follows the kernels of the open notebooks and their labs.',
  autoStart: true,
  requires: [INotebookTracker],
  optional: [ITranslator, IStateDB, ISettingRegistry],
  provides: IWorkbench,
  activate: (
    app: JupyterFrontEnd,
    tracker: INotebookTracker,
    translator: ITranslator | null,
    db: IStateDB | null,
    registry: ISettingRegistry | null
  ): IWorkbench => {
    const links = new KernelLinks(tracker, getPageId());
    const trans = (translator ?? nullTranslator).load('natslab');
    const workbench: IWorkbench = {
      trans,
      links,
      runner: new CommandRunner(links, trans),
      lessons: new Lessons(app.serviceManager.contents, tracker, app.restored),
      panelState: new PanelState(db),
      settings: new Settings()
    };
    const { settings } = workbench;
    settings.changed.connect(() => {
      links.setUpdateRate(settings.hz);
      // Every stage reads these, wherever it is on the page.
      document.documentElement.style.setProperty('--natslab-scale', String(settings.fontScale));
      document.body.dataset.natslabMotion = settings.motion;
      document.dispatchEvent(new Event('natslab:wishes'));
    });
    registry
      ?.load(PLUGIN_ID)
      .then(loaded => settings.follow(loaded))
      .catch(() => undefined); // keep the defaults
    enableAutostart(workbench);
    requestFailed.connect((_, message) => void Notification.error(message, { autoClose: 10_000 }));
    return workbench;
  }
};
