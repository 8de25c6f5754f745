// Adds metadata to a notebook's execute requests, for which JupyterLab has no hook.

import type { NotebookPanel } from '@jupyterlab/notebook';
import type { JSONObject } from '@lumino/coreutils';

/** Add the result of `describe` to each request, except silent ones, to the notebook's present and future kernels. */
export function addToRequests(panel: NotebookPanel, describe: () => JSONObject): void {
  const wrapRequests = (): void => {
    const kernel = panel.sessionContext.session?.kernel;
    if (!kernel) {
      return;
    }
    const send = kernel.requestExecute.bind(kernel);
    kernel.requestExecute = (content, disposeOnDone, metadata) =>
      send(content, disposeOnDone, content.silent || panel.isDisposed ? metadata : { ...metadata, ...describe() });
  };
  wrapRequests();
  panel.sessionContext.kernelChanged.connect(wrapRequests, panel);
}
