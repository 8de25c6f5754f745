// The plugin that adds the panel to the left sidebar.

import { ILabShell, ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette } from '@jupyterlab/apputils';
import { CATEGORY, COMMANDS } from '../ids';
import { IWorkbench } from '../tokens';
import { natsIcon } from './icons';
import { NatsPanel } from './panel';

export const panelPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:panel',
  description: 'The NATS panel: the lab of the active notebook.',
  autoStart: true,
  requires: [IWorkbench],
  optional: [ILabShell, ILayoutRestorer, ICommandPalette],
  activate: (
    app: JupyterFrontEnd,
    workbench: IWorkbench,
    labShell: ILabShell | null,
    restorer: ILayoutRestorer | null,
    palette: ICommandPalette | null
  ) => {
    const { commands, shell } = app;
    const { trans } = workbench;
    const panel = new NatsPanel({
      ...workbench,
      // Wait until the previous layout is restored, which would otherwise cover what the command opens.
      execute: (id, args) => void app.restored.then(() => commands.execute(id, args)),
      canDock: true
    });
    shell.add(panel, 'left', { rank: 350 });
    restorer?.add(panel, panel.id);
    commands.addCommand(COMMANDS.panel, {
      label: trans.__('NATS panel'),
      caption: trans.__('Show the lab of the active notebook'),
      icon: natsIcon,
      describedBy: { args: null },
      execute: () => (labShell ?? shell).activateById(panel.id)
    });
    palette?.addItem({ command: COMMANDS.panel, category: CATEGORY });
    void workbench.panelState.load().then(() => panel.update());
  }
};
