// "Resume here", which a lesson offers when its kernel has lost the lab, and the cards' Reset buttons.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette } from '@jupyterlab/apputils';
import type { Cell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { BoxPanel, Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { CATEGORY, COMMANDS } from '../ids';
import { isNamedLesson } from '../lesson/recognition';
import { experimentIndex, roleOf } from '../lesson/roles';
import { h, setText } from '../stage/dom';
import { IWorkbench } from '../tokens';
import { reportPage } from './page';
import { solutionIndex } from './plan';
import { cellsOf, describeCell, foundNoLab, positionIn, resumeIndex, rewindTo } from './run';

const BAR_HEIGHT = 44; // pixels, unless the text needs more
const BAR_PADDING = 8;

/** The bar above a lesson that offers to resume it, and shows the progress of resuming. */
class ResumeBar extends Widget {
  private text = h('span', { role: 'status' });
  private button: HTMLElement;
  private hasStarted = false; // until then, a missing kernel is one that is still starting
  private progress = ''; // while cells are being rerun
  /** The cell that has just failed, and the one that was selected then: Shift+Enter has moved on. */
  private failure: { cell: Cell; selected: Cell | null } | null = null;

  constructor(
    private panel: NotebookPanel,
    private workbench: IWorkbench
  ) {
    super();
    this.addClass('natslab-resume');
    this.button = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, workbench.trans.__('Resume here'));
    this.button.addEventListener('click', () => this.resume());
    this.node.append(this.text, this.button);
    this.hide();
    // Lumino sets the height, from the minimum in the style, and does not notice text that wraps.
    const observer = new ResizeObserver(() => {
      this.node.style.minHeight = `${Math.max(BAR_HEIGHT, this.text.offsetHeight + BAR_PADDING)}px`;
      panel.contentHeader.fit();
    });
    observer.observe(this.text);
    this.disposed.connect(() => observer.disconnect());
    workbench.links.kernelsChanged.connect(this.refresh, this);
    NotebookActions.executed.connect((_, { notebook, cell, success, error }) => {
      // After an error, the kernel aborts the cells that wait; those have no error of their own.
      if (notebook === panel.content && cell.model.type === 'code' && (success || error?.errorName)) {
        const isNew = (workbench.links.linkFor(panel)?.phase ?? 'connecting') === 'connecting'; // a cell can fail before the link knows
        // Any other failure is the cell's own: running it again rewinds the lab.
        const hasFailed = success ? foundNoLab(cell) : isNew || this.needsKernel;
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

  /** Rewind to the selected cell; at the top of the notebook in a new kernel, to the one at which the learner stopped. */
  resume(): void {
    const { content } = this.panel;
    const failed = this.failure?.selected === content.activeCell ? content.widgets.indexOf(this.failure.cell) : -1;
    const selected = failed >= 0 ? failed : content.activeCellIndex;
    const place = this.needsKernel && this.isAtTop(selected) ? resumeIndex(this.panel) : selected;
    // After a failure, the learner runs the experiment again, and sees its result.
    this.rewind(failed >= 0 ? experimentIndex(cellsOf(this.panel), place) : place);
  }

  /** Return whether no code cell is above the cell at `index`. */
  private isAtTop(index: number): boolean {
    return index <= this.panel.content.widgets.findIndex(({ model }) => model.type === 'code');
  }

  /** Rewind to the task or experiment of the card at `index`. The learner's code stays. */
  reset(index: number): void {
    const cells = cellsOf(this.panel);
    this.rewind(roleOf(cells[index]) === 'check' ? solutionIndex(cells, index) : experimentIndex(cells, index));
  }

  /** Whether the notebook has no kernel, or one in which natslab is not loaded. */
  private get needsKernel(): boolean {
    const link = this.workbench.links.linkFor(this.panel);
    return link ? link.phase === 'absent' || link.phase === 'dead' : this.hasStarted;
  }

  /** Rewind the lab to the cell at `target`, unless that is already in progress, and report a failure. */
  private rewind(target: number): void {
    if (this.progress) {
      return;
    }
    const { trans } = this.workbench;
    const showProgress = (text: string): void => {
      this.progress = text;
      this.refresh();
    };
    const run = async (): Promise<void> => {
      try {
        showProgress(trans.__('Preparing the lab\u2026'));
        await rewindTo(this.panel, target, showProgress);
        if (!this.isDisposed && (document.activeElement === document.body || this.node.contains(document.activeElement))) {
          this.panel.content.activate(); // the button is gone, and Shift+Enter has to go on
        }
      } finally {
        this.failure = null;
        showProgress('');
      }
    };
    runInBackground(run(), trans.__('Resume here'));
  }

  /** Show the bar while resuming, after a cell has missed its lab, or if an unfinished lesson has no kernel. */
  private refresh(): void {
    const { panel, progress } = this;
    if (panel.isDisposed || !panel.context.isReady) {
      return;
    }
    const { trans } = this.workbench;
    const lesson = isNamedLesson(panel);
    panel.toggleClass('natslab-lesson', lesson);
    const isUnfinished = ({ lastRun, reachedEnd } = positionIn(panel)): boolean => !!lastRun && !reachedEnd;
    const offer = lesson && (!!this.failure || (this.needsKernel && isUnfinished()));
    // A learner who has never run a cell of this lesson has not lost anything.
    const isGone = offer && this.needsKernel && positionIn(panel).lastRun;
    const gone = trans.__('The lab and your variables are gone. Select the cell at which you want to continue.');
    // A screen reader announces every change.
    setText(this.text, progress || (isGone ? gone : trans.__('This cell needs the lab that the cells above it set up.')));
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
  description: 'Resumes a lesson, and resets a task.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker],
  optional: [ICommandPalette],
  activate: ({ commands }: JupyterFrontEnd, workbench: IWorkbench, tracker: INotebookTracker, palette: ICommandPalette | null) => {
    const { trans } = workbench;
    const bars = new WeakMap<NotebookPanel, ResumeBar>();
    const extend = (panel: NotebookPanel): void => {
      const bar = new ResumeBar(panel, workbench);
      bars.set(panel, bar);
      panel.contentHeader.addWidget(bar);
      reportPage(panel);
    };
    tracker.forEach(extend);
    tracker.widgetAdded.connect((_, panel) => extend(panel));

    commands.addCommand(COMMANDS.resume, {
      label: trans.__('Resume here'),
      caption: trans.__('Bring the lab into the state that the selected cell needs'),
      describedBy: { args: null },
      isEnabled: () => !!tracker.currentWidget && isNamedLesson(tracker.currentWidget),
      execute: () => tracker.currentWidget && bars.get(tracker.currentWidget)?.resume()
    });
    tracker.currentChanged.connect(() => commands.notifyCommandChanged(COMMANDS.resume));
    palette?.addItem({ command: COMMANDS.resume, category: CATEGORY });
  }
};
