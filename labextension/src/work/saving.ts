// Saves a lesson when a check runs, when it ends and when Jupyter is shut down. Autosave can be minutes away.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import type { Cell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type Notebook, type NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { holdsLesson } from '../lesson/recognition';
import { codeOf } from '../lesson/title';
import { idPrefixOf } from '../panel/progress';
import { positionIn } from '../resume/run';
import { IWorkbench } from '../tokens';

const CHECK = /^\s*%%natslab check\b/;
const STAGE = /^\s*%natslab challenge check\b/m;
const SHUT_DOWN = 'filemenu:shutdown'; // it first asks for confirmation, which leaves time to save

/** Save a notebook if it has changes and can be written. JupyterLab reports a failure or a conflict in a dialog. */
async function saveChanges({ context }: NotebookPanel): Promise<void> {
  if (context.isDisposed || !context.model.dirty || context.model.readOnly || !context.contentsModel?.writable) {
    return;
  }
  const { model } = context;
  let changes = 0;
  const countChange = (): void => {
    changes++;
  };
  model.contentChanged.connect(countChange);
  await context.save().catch(() => undefined);
  model.contentChanged.disconnect(countChange);
  if (changes > 0 && !model.isDisposed) {
    model.dirty = true; // JupyterLab also marks as saved what has changed during the request
  }
}

/** Return whether a cell is a lesson's own, and the learner has reached that lesson's end. */
function isAfterEnd(panel: NotebookPanel, cell: Cell): boolean {
  return cell.model.id.startsWith(idPrefixOf(panel.context.path)) && positionIn(panel).reachedEnd;
}

export const savingPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:saving',
  description: "Saves a learner's work when a check runs and when a lesson ends.",
  autoStart: true,
  requires: [INotebookTracker, IWorkbench], // the workbench must record a run before this saves it
  activate: ({ commands }: JupyterFrontEnd, tracker: INotebookTracker) => {
    // One request at a time, because JupyterLab would take the other for a change on disk.
    let saving = Promise.resolve();
    const save = (panel: NotebookPanel): void => {
      if (holdsLesson(panel)) {
        saving = saving.then(() => saveChanges(panel));
        runInBackground(saving);
      }
    };
    const findPanel = (notebook: Notebook, cell: Cell): NotebookPanel | undefined =>
      cell.isDisposed || cell.model.type !== 'code' ? undefined : tracker.find(({ content }) => content === notebook);

    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      const panel = findPanel(notebook, cell);
      if (panel && STAGE.test(codeOf(cell))) {
        save(panel); // a stage can take minutes
      }
    });
    NotebookActions.executed.connect((_, { notebook, cell }) => {
      const panel = findPanel(notebook, cell);
      if (panel && (CHECK.test(codeOf(cell)) || STAGE.test(codeOf(cell)) || isAfterEnd(panel, cell))) {
        save(panel);
      }
    });
    commands.commandExecuted.connect((_, { id }) => {
      if (id === SHUT_DOWN) {
        tracker.forEach(save);
      }
    });
  }
};
