// Makes any notebook a workbench: its first magic loads natslab, and a view in a cell stays on screen.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { CodeCell, type Cell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { STEPPING_CLASS } from '../lesson/plugin';
import { isCopy, isNamedLesson, isOrdinary } from '../lesson/recognition';
import { revealOutput } from '../lesson/scrolling';
import { idPrefixOf } from '../panel/progress';
import { LOAD_ONCE } from '../resume/run';
import { VIEW_MIME, WIDGET_MIME } from '../still';
import { IWorkbench } from '../tokens';
import { LOAD, loadsNatslab, opensLiveView, usesMagic } from './magics';

const MAGIC_CLASS = 'natslab-magic';

function sourceOf({ model }: Cell): string {
  return model.type === 'code' ? model.sharedModel.getSource() : '';
}

/**
 * Load natslab ahead of a cell that is about to be sent to the kernel. Unless an earlier cell would have done that, add
 * one, so that the saved notebook also runs elsewhere.
 */
function loadBefore(cell: Cell, panel: NotebookPanel): void {
  const { content, sessionContext } = panel;
  const { path } = panel.context;
  if (!isCopy(panel) && isNamedLesson(panel) && cell.model.id.startsWith(idPrefixOf(path))) {
    return; // the kernel cannot catch up with an author's edition, which offers Resume instead
  }
  const sources = content.widgets.slice(0, content.widgets.indexOf(cell) + 1).map(sourceOf);
  const loading = sources.findIndex(loadsNatslab);
  // In a lesson, any cell may need the kernel to catch up.
  if (loadsNatslab(sourceOf(cell)) || !(usesMagic(sourceOf(cell)) || (isCopy(panel) && loading >= 0))) {
    return;
  }
  if (loading >= 0 || !isOrdinary(panel)) {
    sessionContext.session?.kernel?.requestExecute({ code: LOAD_ONCE, silent: true, stop_on_error: false });
    return;
  }
  const index = sources.findIndex(usesMagic);
  content.model?.sharedModel.insertCell(index, { cell_type: 'code', source: LOAD, metadata: { trusted: true } });
  const added = content.widgets[index];
  if (added instanceof CodeCell) {
    runInBackground(CodeCell.execute(added, sessionContext));
  }
}

/** Return whether a cell's output is a view, or a widget that holds one. */
function showsView(cell: Cell): boolean {
  const has = (mime: string): boolean =>
    cell instanceof CodeCell &&
    Array.from({ length: cell.model.outputs.length }).some((_, i) => mime in cell.model.outputs.get(i).data);
  return has(VIEW_MIME) || (has(WIDGET_MIME) && opensLiveView(sourceOf(cell)));
}

export const notebookPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:notebook',
  description: 'Loads natslab for the first magic of a notebook, and keeps a view on screen after its cell has run.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker],
  activate: (_app: JupyterFrontEnd, { links }: IWorkbench, tracker: INotebookTracker) => {
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      cell.toggleClass(MAGIC_CLASS, usesMagic(sourceOf(cell)));
      const panel = tracker.find(({ content }) => content === notebook);
      const phase = panel && links.linkFor(panel)?.phase;
      if (panel && phase !== 'live' && phase !== 'foreign') {
        loadBefore(cell, panel);
      }
    });
    NotebookActions.executed.connect((_, { notebook, cell }) => {
      const distance = notebook.activeCellIndex - notebook.widgets.indexOf(cell);
      // A lesson's stepper scrolls by itself.
      if (
        (distance === 0 || distance === 1) &&
        !cell.isDisposed &&
        showsView(cell) &&
        !notebook.hasClass(STEPPING_CLASS)
      ) {
        revealOutput(notebook, cell);
      }
    });
  }
};
