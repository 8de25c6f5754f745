// A stub of the JupyterLab objects that the workbench uses at run time, for tests without a browser.

import { Signal } from '@lumino/signaling';

const sender = {};

export const NotebookActions = {
  executionScheduled: new Signal<object, { notebook: object }>(sender),
  executed: new Signal<object, { notebook: object }>(sender)
};
