// Adds the code on a lesson's page to each execute request, so that a rewind follows the page even if it is not saved.

import type { NotebookPanel } from '@jupyterlab/notebook';
import { holdsLesson } from '../lesson/recognition';
import { codeOf } from '../lesson/title';

const PAGE_KEY = 'natslab_page'; // see natslab/learning/lesson_page.py

/** Return, by id, the code of the cells that differ from their originals; of all if the notebook stores none. */
function listChangedCells({ context: { model } }: NotebookPanel): Record<string, string> {
  const originals = (model.getMetadata('natslab') as { originals?: Record<string, unknown> } | undefined)?.originals;
  const cells = [...model.cells].filter(({ type }) => type === 'code').map(cell => [cell.id, codeOf({ model: cell })]);
  return Object.fromEntries(cells.filter(([id, code]) => (originals ? (originals[id] ?? code) !== code : true)));
}

/** Report a lesson's page to its present and future kernels. JupyterLab has no hook for a request's metadata. */
export function reportPage(panel: NotebookPanel): void {
  const wrapRequests = (): void => {
    const kernel = panel.sessionContext.session?.kernel;
    if (!kernel) {
      return;
    }
    const send = kernel.requestExecute.bind(kernel);
    kernel.requestExecute = (content, disposeOnDone, metadata) => {
      const isWanted = !content.silent && !panel.isDisposed && holdsLesson(panel);
      return send(content, disposeOnDone, isWanted ? { ...metadata, [PAGE_KEY]: listChangedCells(panel) } : metadata);
    };
  };
  wrapRequests();
  panel.sessionContext.kernelChanged.connect(wrapRequests, panel);
}
