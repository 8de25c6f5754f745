// "Resume here", which a lesson offers when a cell has failed or its kernel has lost the lab, and the cards' Reset buttons.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { Dialog, ICommandPalette, Notification, showDialog } from '@jupyterlab/apputils';
import type { Cell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { BoxPanel, Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { CATEGORY, COMMANDS } from '../ids';
import { experimentIndex, roleOf } from '../lesson/roles';
import { idPrefixOf, isLesson, ranAsExpected, sourceOf } from '../panel/progress';
import { h } from '../stage/dom';
import { IWorkbench } from '../tokens';
import { RunHistory, type Cause } from './history';
import { solutionIndex } from './plan';
import { cellsOf, describeCell, foundNoLab, isUnsolved, positionIn, resumeIndex, runUpTo, selectCell } from './run';

const BAR_HEIGHT = 44; // pixels, unless the text needs more
const BAR_PADDING = 8;
const MAX_QUOTE = 44; // characters of a skipped cell's first command
/** Errors that say nothing about the state of the lab. */
const UNRELATED_ERRORS = ['SyntaxError', 'IndentationError', 'KeyboardInterrupt', 'CancelledError', 'Cancelled'];

/** The bar above a lesson that offers to resume it, and shows the progress of resuming. */
class ResumeBar extends Widget {
  private text = h('span', { role: 'status' });
  private button: HTMLElement;
  private showSkipped: HTMLElement;
  private hasStarted = false; // until then, a missing kernel is one that is still starting
  private progress = ''; // while cells are being rerun
  /** The cell that has just failed, and the one that was selected then: Shift+Enter has moved on. */
  private failure: { cell: Cell; selected: Cell | null } | null = null;
  private kernelTime = 0; // of its latest message, in Unix seconds; the browser's clock may differ
  private history = new RunHistory();

  constructor(
    private panel: NotebookPanel,
    private workbench: IWorkbench
  ) {
    super();
    this.addClass('natslab-resume');
    this.button = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, workbench.trans.__('Resume here'));
    this.button.addEventListener('click', () => runInBackground(this.resume()));
    this.showSkipped = h('button', { type: 'button', class: 'jp-mod-styled natslab-secondary' }, workbench.trans.__('Go to that cell'));
    this.showSkipped.addEventListener('click', () => this.goToSkipped());
    this.node.append(this.text, this.showSkipped, this.button);
    this.hide();
    // Lumino sets the height, from the minimum in the style, and does not notice text that wraps.
    const observer = new ResizeObserver(() => {
      this.node.style.minHeight = `${Math.max(BAR_HEIGHT, this.text.offsetHeight + BAR_PADDING)}px`;
      panel.contentHeader.fit();
    });
    observer.observe(this.text);
    this.disposed.connect(() => observer.disconnect());
    workbench.links.kernelsChanged.connect(this.refresh, this);
    panel.sessionContext.iopubMessage.connect((_, { header, content }) => {
      this.kernelTime = Date.parse(header.date) / 1000;
      if (header.msg_type === 'execute_input' && 'execution_count' in content && content.execution_count === 1) {
        this.history.clear();
      }
    }, this);
    NotebookActions.executed.connect((_, { notebook, cell, success, error }) => {
      // After an error, the kernel aborts the cells that wait; those have no error of their own.
      if (notebook === panel.content && cell.model.type === 'code' && (success || error?.errorName)) {
        const isExpected = ranAsExpected(success, cell.model.getMetadata('tags'));
        if (isExpected) {
          this.history.record(cell.model.id, this.kernelTime);
        }
        const hasFailed = success ? isUnsolved(cell) : (!isExpected || this.needsKernel) && !UNRELATED_ERRORS.includes(error?.errorName ?? '');
        if (!hasFailed && cell !== this.failure?.cell && roleOf(describeCell(cell)) === 'picture') {
          return; // it follows a check that has not passed
        }
        this.failure = hasFailed && !this.isAtTop(notebook.widgets.indexOf(cell)) ? { cell, selected: notebook.activeCell } : null;
        this.refresh();
      }
    }, this);
    panel.node.addEventListener('click', ({ target }) => {
      if (target instanceof Element && target.closest('.nl-reset')) {
        this.reset(panel.content.widgets.findIndex(({ node }) => node.contains(target)));
      }
    });
    runInBackground(
      panel.sessionContext.ready.then(() => {
        this.hasStarted = true;
        this.refresh();
      })
    );
  }

  /**
   * Rerun what the selected cell needs; at the top of the notebook, what the cell at which the learner stopped needs.
   * If natslab is loaded, ask before restarting the kernel, unless the bar has announced that.
   */
  async resume(): Promise<void> {
    const { trans } = this.workbench;
    const restart = !this.needsKernel;
    if (restart && !this.cause) {
      const { button } = await showDialog({
        title: trans.__('Restart the kernel and resume here?'),
        body: trans.__('The lab and your variables are discarded, and the cells that the selected cell needs are run again.'),
        buttons: [Dialog.cancelButton(), Dialog.warnButton({ label: trans.__('Restart and resume') })]
      });
      if (!button.accept) {
        return;
      }
    }
    const { content } = this.panel;
    const failed = this.failure?.selected === content.activeCell ? content.widgets.indexOf(this.failure.cell) : -1;
    const selected = failed >= 0 ? failed : content.activeCellIndex;
    const place = !restart && this.isAtTop(selected) ? resumeIndex(this.panel) : selected;
    // After a failure, the learner runs the experiment again, and sees its result.
    this.rerun(failed >= 0 ? experimentIndex(cellsOf(this.panel), place) : place, restart);
  }

  /** Select the first cell that the failed one needs and that has not run. */
  private goToSkipped(): void {
    const { cause, panel } = this;
    if (cause?.kind === 'skipped') {
      selectCell(panel, cause.index);
      panel.content.activate();
    }
  }

  /** Return whether no code cell is above the cell at `index`. */
  private isAtTop(index: number): boolean {
    return index <= this.panel.content.widgets.findIndex(({ model }) => model.type === 'code');
  }

  /** Restart the kernel, and rerun what the task or experiment of the card at `index` needs. The learner's code stays. */
  reset(index: number): void {
    const cells = cellsOf(this.panel);
    this.rerun(roleOf(cells[index]) === 'check' ? solutionIndex(cells, index) : experimentIndex(cells, index), true);
  }

  /** Whether the notebook has no kernel, or one in which natslab is not loaded. */
  private get needsKernel(): boolean {
    const link = this.workbench.links.linkFor(this.panel);
    return link ? link.phase === 'absent' || link.phase === 'dead' : this.hasStarted;
  }

  /** Why the latest cell has failed, if resuming can help. */
  private get cause(): Cause | null {
    const { panel, failure } = this;
    if (!failure || failure.cell.isDisposed) {
      return null;
    }
    const state = this.workbench.links.linkFor(panel)?.state;
    const started = state?.places.find(({ foreign }) => !foreign)?.started;
    const cause = this.history.diagnose(cellsOf(panel), panel.content.widgets.indexOf(failure.cell), idPrefixOf(panel.context.path), started);
    return cause?.kind !== 'skipped' && foundNoLab(failure.cell) ? { kind: 'lost' } : cause;
  }

  /** Return what the bar says about a failure, and about the way forward. */
  private describe(cause: Cause): (Node | string)[] {
    const { trans } = this.workbench;
    const remedy = ` ${trans.__('Resuming restarts the kernel, and reruns the cells above.')}`;
    if (cause.kind === 'skipped') {
      const cell = describeCell(this.panel.content.widgets[cause.index]);
      const lines = sourceOf(cell).split('\n').filter(text => /^(?!import |from |#)\S/.test(text));
      const line = lines.find(text => /^(\w+ = )?%/.test(text)) ?? lines[0] ?? '';
      const quote = line.length > MAX_QUOTE ? `${line.slice(0, MAX_QUOTE - 1)}\u2026` : line;
      // A hidden cell may give away an answer.
      const problem = roleOf(cell) === 'code' && quote ? [trans.__('An earlier cell has not run: '), h('code', {}, quote)] : [trans.__('An earlier cell has not run.')];
      return [...problem, h('br'), remedy];
    }
    const problems = {
      lost: trans.__('The lesson\u2019s lab was stopped or replaced.'),
      repeated: trans.__('This cell has already run. Go on below, or resume to repeat it.'),
      changed: trans.__('A click, or a skipped, repeated or edited cell, may have changed the lab.')
    };
    return [problems[cause.kind], h('br'), remedy];
  }

  /** Run the cells that the cell at `target` needs, unless that is already in progress, and report a failure. */
  private rerun(target: number, restart: boolean): void {
    if (this.progress) {
      return;
    }
    const { trans, lessons } = this.workbench;
    const run = async (): Promise<void> => {
      lessons.replaying.add(this.panel);
      try {
        const ready = await runUpTo(this.panel, target, restart, (done, total) => {
          this.progress = trans.__('Rerunning the cells that the lesson needs: %1 of %2', done, total);
          this.refresh();
        });
        if (!this.isDisposed && (document.activeElement === document.body || this.node.contains(document.activeElement))) {
          this.panel.content.activate(); // the button is gone, and Shift+Enter has to go on
        }
        if (!ready && !this.isDisposed) {
          Notification.error(trans.__('The selected cell failed, so the cells after it were not run.'), { autoClose: 10_000 });
        }
      } finally {
        lessons.replaying.delete(this.panel);
        this.progress = '';
        this.failure = null;
        this.refresh();
      }
    };
    runInBackground(run(), trans.__('Resume here'));
  }

  /** Show the bar while resuming, after a failure that resuming may cure, or if an unfinished lesson has no kernel. */
  private refresh(): void {
    const { panel, progress } = this;
    if (panel.isDisposed || !panel.context.isReady) {
      return;
    }
    const lesson = isLesson(panel.context.path);
    panel.toggleClass('natslab-lesson', lesson);
    const isUnfinished = ({ lastRun, reachedEnd } = positionIn(panel)): boolean => !!lastRun && !reachedEnd;
    const offer = lesson && (this.needsKernel ? !!this.failure || isUnfinished() : !!this.cause);
    // A learner who has never run a cell of this lesson has not lost anything.
    const cause = offer && !progress && !(this.needsKernel && positionIn(panel).lastRun) ? this.cause : null;
    const gone = this.workbench.trans.__('The lab and your variables are gone. Select the cell at which you want to continue.');
    const text = h('span', {}, ...(cause ? this.describe(cause) : [progress || gone]));
    if (text.textContent !== this.text.textContent) {
      this.text.replaceChildren(text); // a screen reader announces every change
    }
    this.showSkipped.hidden = cause?.kind !== 'skipped';
    this.button.hidden = !!progress;
    const visible = offer || !!progress;
    if (visible === this.isHidden) {
      this.setHidden(!visible);
      BoxPanel.setSizeBasis(this, BAR_HEIGHT);
      panel.contentHeader.fit();
    }
  }
}

export const resumePlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:resume',
  description: 'Resumes a lesson in a new kernel, and resets a task.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker],
  optional: [ICommandPalette],
  activate: ({ commands }: JupyterFrontEnd, workbench: IWorkbench, tracker: INotebookTracker, palette: ICommandPalette | null) => {
    const { trans } = workbench;
    const bars = new WeakMap<NotebookPanel, ResumeBar>();
    const addBar = (panel: NotebookPanel): void => {
      const bar = new ResumeBar(panel, workbench);
      bars.set(panel, bar);
      panel.contentHeader.addWidget(bar);
    };
    tracker.forEach(addBar);
    tracker.widgetAdded.connect((_, panel) => addBar(panel));

    commands.addCommand(COMMANDS.resume, {
      label: trans.__('Resume here\u2026'),
      caption: trans.__('Restart the kernel, and rerun the cells that the selected cell needs'),
      describedBy: { args: null },
      isEnabled: () => isLesson(tracker.currentWidget?.context.path ?? ''),
      execute: () => tracker.currentWidget && bars.get(tracker.currentWidget)?.resume()
    });
    tracker.currentChanged.connect(() => commands.notifyCommandChanged(COMMANDS.resume));
    palette?.addItem({ command: COMMANDS.resume, category: CATEGORY });
  }
};
