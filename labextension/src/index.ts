// The entry point of the JupyterLab extension: all plugins of the workbench.

import { coursePlugin } from './course/plugin';
import { dockPlugin } from './dock/plugin';
import { completerPlugin, editorPlugin } from './editor/plugin';
import { panePlugin } from './pane/plugin';
import { lessonPlugin } from './lesson/plugin';
import { notebookPlugin } from './notebook/plugin';
import { panelPlugin } from './panel/plugin';
import { playgroundPlugin } from './playground-tab/plugin';
import { resumePlugin } from './resume/plugin';
import { startPlugin } from './start';
import { statusPlugin } from './status';
import { stillPlugin } from './still';
import { workPlugin } from './work/plugin';
import { savingPlugin } from './work/saving';
import { workbenchPlugin } from './workbench';

export default [workbenchPlugin, panelPlugin, startPlugin, statusPlugin, dockPlugin, panePlugin, editorPlugin, completerPlugin, stillPlugin, coursePlugin, lessonPlugin, notebookPlugin, resumePlugin, workPlugin, savingPlugin, playgroundPlugin];
