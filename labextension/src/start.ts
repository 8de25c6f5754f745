// Launcher, palette and menu commands for getting started: open the lessons, create a notebook, start or stop a lab.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette, Notification } from '@jupyterlab/apputils';
import { ILauncher } from '@jupyterlab/launcher';
import { NotebookActions, NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from './background';
import { copyLessons, LESSONS_FOLDER } from './copy-lessons';
import { OUTLINE_FILE } from './course/outline';
import { CATEGORY, COMMANDS } from './ids';
import { allowPane } from './pane/plugin';
import { natsIcon } from './panel/icons';
import { DOWN, UP } from './panel/commands';
import { hasTarget } from './panel/wire';
import { buildNotebook, findPythonKernel, TEMPLATES } from './templates';
import { IWorkbench } from './tokens';

export const startPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:start',
  description: 'Launcher, palette and menu entries of natslab.',
  autoStart: true,
  requires: [IWorkbench],
  optional: [ICommandPalette, ILauncher],
  activate: (app: JupyterFrontEnd, workbench: IWorkbench, palette: ICommandPalette | null, launcher: ILauncher | null) => {
    const { commands, serviceManager } = app;
    const { trans, lessons, links, runner } = workbench;

    commands.addCommand(COMMANDS.lessons, {
      label: trans.__('NATS course'),
      caption: trans.__('Open the course page, and the folder with the lessons'),
      icon: natsIcon,
      describedBy: { args: null },
      execute: async () => {
        await lessons.refresh();
        if (lessons.folder === null) {
          const copying = copyLessons(serviceManager)
            .then(() => lessons.refresh())
            .then(() => LESSONS_FOLDER);
          Notification.promise(copying, {
            pending: { message: trans.__('Copying the lessons to the folder %1\u2026', LESSONS_FOLDER) },
            success: { message: () => trans.__('The lessons are in the folder %1.', LESSONS_FOLDER), options: { autoClose: 5000 } },
            error: { message: reason => trans.__('The lessons could not be copied. %1', reason instanceof Error ? reason.message : '') }
          });
          await copying.catch(() => undefined);
        }
        if (lessons.folder === null) {
          return;
        }
        if (commands.hasCommand('filebrowser:open-path')) {
          await commands.execute('filebrowser:open-path', { path: lessons.folder || '/' });
        }
        const path = lessons.outline ? lessons.folder + OUTLINE_FILE : lessons.list[0]?.path;
        if (path) {
          await commands.execute('docmanager:open', { path });
        }
      }
    });

    /** Create an untitled Python notebook with these code cells in the folder `cwd` or else beside the lessons, and open it. */
    const createNotebook = async (cells: string[], cwd: unknown): Promise<unknown> => {
      const path = typeof cwd === 'string' ? cwd : await lessons.refresh().then(() => lessons.folder ?? '');
      const { contents, kernelspecs } = serviceManager;
      await kernelspecs.ready;
      const model = await contents.newUntitled({ path, type: 'notebook' });
      const { name, display } = findPythonKernel(kernelspecs.specs);
      const content = buildNotebook(cells, name, display);
      await contents.save(model.path, { ...model, content, format: 'json', type: 'notebook' });
      return commands.execute('docmanager:open', { path: model.path });
    };
    commands.addCommand(COMMANDS.newLab, {
      label: args => (args.isLauncher ? trans.__('Scratch notebook') : trans.__('New NATS scratch notebook')),
      caption: trans.__('A notebook with a running lab, an example and the live pane'),
      icon: natsIcon,
      describedBy: { args: null },
      execute: async args => {
        allowPane();
        const panel = await createNotebook(TEMPLATES.lab, args.cwd);
        if (panel instanceof NotebookPanel) { // Notebook 7 opens it in another tab
          await Promise.all([panel.context.ready, panel.sessionContext.ready]);
          panel.content.activeCellIndex = 1;
          runInBackground(NotebookActions.runCells(panel.content, panel.content.widgets.slice(0, 1), panel.sessionContext));
        }
      }
    });
    commands.addCommand(COMMANDS.newCluster, {
      label: args => (args.isLauncher ? trans.__('Cluster lab notebook') : trans.__('New NATS cluster notebook')),
      caption: trans.__('A notebook that starts a cluster of three nats-servers'),
      icon: natsIcon,
      describedBy: { args: null },
      execute: args => createNotebook(TEMPLATES.cluster, args.cwd)
    });

    const enabledIfLab = (exists: boolean) => (): boolean => links.active?.phase === 'live' && hasTarget(links.active.state) === exists;
    commands.addCommand(COMMANDS.up, {
      label: trans.__('Start a NATS lab in this notebook'),
      caption: `%${UP}`,
      describedBy: { args: null },
      isEnabled: enabledIfLab(false),
      execute: () => runner.run(UP)
    });
    commands.addCommand(COMMANDS.down, {
      label: trans.__('Stop the NATS lab of this notebook'),
      caption: `%${DOWN}`,
      describedBy: { args: null },
      isEnabled: enabledIfLab(true),
      execute: () => runner.run(DOWN)
    });
    links.activeChanged.connect(() => {
      commands.notifyCommandChanged(COMMANDS.up);
      commands.notifyCommandChanged(COMMANDS.down);
    });

    for (const command of [COMMANDS.lessons, COMMANDS.newLab, COMMANDS.newCluster, COMMANDS.up, COMMANDS.down]) {
      palette?.addItem({ command, category: CATEGORY });
    }
    launcher?.add({ command: COMMANDS.lessons, category: CATEGORY, rank: 1 });
    launcher?.add({ command: COMMANDS.newLab, category: CATEGORY, rank: 2, args: { isLauncher: true } });
    launcher?.add({ command: COMMANDS.newCluster, category: CATEGORY, rank: 3, args: { isLauncher: true } });
  }
};
