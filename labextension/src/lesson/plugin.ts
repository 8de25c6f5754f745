// The plugin that presents a notebook as a lesson: labels, predictions, result cards, and one Shift+Enter for each experiment.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { CodeCell, type Cell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { COMMANDS } from '../ids';
import { ResultCards } from '../result/cards';
import { cellsOf, describeCell, isUnscored } from '../resume/run';
import { IWorkbench } from '../tokens';
import { Edits } from '../what-if/edits';
import { addLabel } from './label';
import { LanguageSetting } from './language-setting';
import { Prediction } from './prediction';
import { holdsLesson, isCopy } from './recognition';
import { answerIndex, isCollapsed, roleOf } from './roles';
import { RunMonitor } from './run-monitor';
import { Stepper } from './stepper';
import { followLanguage } from './translation';

export const STEPPING_CLASS = 'natslab-stepping';

const roleOfCell = (cell: Cell) => roleOf(describeCell(cell));
const isMachinery = (cell: Cell): boolean => !['code', 'text'].includes(roleOfCell(cell));

/** Give a lesson's present and future cells their labels and, in a learner's copy, which has `edits`, their predictions. */
function decorateCells(panel: NotebookPanel, stepper: Stepper, edits: Edits | null, { trans, links }: IWorkbench): void {
  const { content } = panel;
  const decorated = new WeakSet<Cell>();
  const createPrediction = (cell: Cell): Prediction => new Prediction(cell, trans, () => links.linkFor(panel)?.phase === 'live' && stepper.submitGuess(cell));
  const decorate = (): void => {
    for (const cell of content.widgets) {
      if (decorated.has(cell)) {
        continue;
      }
      decorated.add(cell);
      if (!(cell instanceof CodeCell)) {
        continue;
      }
      runInBackground(cell.ready.then(() => cell.isDisposed || edits?.decorate(cell)));
      if (edits && isMachinery(cell)) {
        cell.syncCollapse = false; // neither this nor a look at the source changes the file
        cell.inputHidden = true;
        if (roleOfCell(cell) === 'predict') {
          stepper.predictions.set(cell, createPrediction(cell));
        }
      }
      runInBackground(cell.ready.then(() => cell.isDisposed || addLabel(cell, stepper.predictions.get(cell), () => stepper.step(cell), trans)));
    }
  };
  decorate();
  content.model?.cells.changed.connect(decorate, panel);
}

/** Lock a prediction when it is scored, and ask again when the learner reruns its own cell after that. */
function followResults(panel: NotebookPanel, { predictions }: Stepper): void {
  NotebookActions.executionScheduled.connect((_, { cell }) => predictions.get(cell)?.reopen(), panel);
  NotebookActions.executed.connect((_, { notebook, cell, success }) => {
    if (notebook === panel.content && success && roleOf(describeCell(cell)) === 'answer' && !isUnscored(cell)) {
      const { widgets } = notebook;
      const cells = cellsOf(panel);
      widgets.filter((other, i) => predictions.has(other) && widgets[answerIndex(cells, i)] === cell).forEach(other => predictions.get(other)?.lock());
    }
  }, panel);
}

export const lessonPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:lesson',
  description: 'Labels the collapsed cells of a lesson, shows its predictions, and runs an experiment in one step.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker],
  activate: (app: JupyterFrontEnd, workbench: IWorkbench, tracker: INotebookTracker) => {
    const { commands } = app;
    const steppers = new WeakMap<NotebookPanel, Stepper>();
    const cards = new WeakMap<NotebookPanel, ResultCards>();
    const language = new LanguageSetting(app.serviceManager.serverSettings);
    NotebookActions.executed.connect((_, { cell }) => !cell.isDisposed && /%natslab +language\b/.test(cell.model.sharedModel.getSource()) && language.refresh());
    const present = async (panel: NotebookPanel): Promise<void> => {
      await panel.context.ready;
      if (!panel.isDisposed && holdsLesson(panel)) {
        const stepper = new Stepper(panel, new RunMonitor(panel, workbench.trans));
        steppers.set(panel, stepper);
        panel.content.addClass(STEPPING_CLASS);
        // An author's edition collapses nothing, and a copy from an earlier release collapses less.
        const isLearners = isCopy(panel) || panel.content.widgets.some(cell => isCollapsed(describeCell(cell)) && isMachinery(cell));
        const edits = isLearners ? new Edits(panel) : null;
        decorateCells(panel, stepper, edits, workbench);
        if (edits) {
          cards.set(panel, new ResultCards(panel, { edits, trans: workbench.trans, run: stepper.repeat.bind(stepper) }));
          stepper.completeOtherRuns();
          followLanguage(panel, language, workbench.trans);
        }
        followResults(panel, stepper);
      }
    };
    tracker.forEach(panel => runInBackground(present(panel)));
    tracker.widgetAdded.connect((_, panel) => runInBackground(present(panel)));

    const currentCards = (): ResultCards | undefined => (tracker.currentWidget ? cards.get(tracker.currentWidget) : undefined);
    commands.addCommand(COMMANDS.machinery, {
      label: workbench.trans.__("Show the lesson's tests and hidden code"),
      describedBy: { args: null },
      isEnabled: () => !!currentCards(),
      isToggled: () => !!currentCards()?.showsMachinery,
      execute: () => currentCards()?.toggleMachinery()
    });
    commands.addCommand(COMMANDS.step, {
      label: workbench.trans.__('Run the experiment and advance'),
      describedBy: { args: null },
      execute: () => {
        const panel = tracker.currentWidget;
        const stepper = panel && steppers.get(panel);
        const cell = panel?.content.activeCell;
        // Jupyter itself runs a selection, asks for a kernel, and adds a cell at the end.
        if (!stepper || !cell || panel.content.selectedCells.length > 1 || panel.sessionContext.hasNoKernel || cell === panel.content.widgets.at(-1)) {
          return commands.execute('notebook:run-cell-and-select-next');
        }
        return stepper.step(cell);
      }
    });
    // The selector is more specific than those of Jupyter's own bindings, so it takes precedence.
    commands.addKeyBinding({ command: COMMANDS.step, keys: ['Shift Enter'], selector: `.jp-NotebookPanel .jp-Notebook.${STEPPING_CLASS}` });
  }
};
