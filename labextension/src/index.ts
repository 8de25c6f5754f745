// The entry point of the JupyterLab extension: all plugins of the workbench.

import { dockPlugin } from './dock/plugin';
import { completerPlugin, editorPlugin } from './editor/plugin';
import { panelPlugin } from './panel/plugin';
import { startPlugin } from './start';
import { statusPlugin } from './status';
import { stillPlugin } from './still';
import { workbenchPlugin } from './workbench';

export default [workbenchPlugin, panelPlugin, startPlugin, statusPlugin, dockPlugin, editorPlugin, completerPlugin, stillPlugin];
