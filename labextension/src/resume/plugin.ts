// "Resume here", which a lesson offers when its kernel has lost the lab, and "Reset this task".

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { Dialog, ICommandPalette, Notification, showDialog } from '@jupyterlab/apputils';
import type { Cell, CodeCell } from '@jupyterlab/cells';
import { INotebookTracker, NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { BoxPanel, Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { CATEGORY, COMMANDS } from '../ids';
import { isLesson, ranAsExpected } from '../panel/progress';
import { h } from '../stage/dom';
import { IWorkbench } from '../tokens';
import { hasLostLab, solutionIndex } from './plan';
import { cellsOf, positionIn, resumeIndex, runUpTo } from './run';

const BAR_HEIGHT = 44; // pixels

/** Return whether a cell shows a check's card that found no lab to judge. A check never fails its cell. */
function foundNoLab(cell: Cell): boolean {
  const { outputs } = (cell as CodeCell).model;
  const card = outputs.length ? outputs.get(outputs.length - 1).data['text/html'] : '';
  return String(card).includes('nl-no-lab');
}

/** The bar above a lesson that offers to resume it, and shows the progress of resuming. */
class ResumeBar extends Widget {
  private text = h('span', { role: 'status' });
  private button: HTMLElement;
  private hasStarted = false; // until then, a missing kernel is one that is still starting
  private progress = ''; // while cells are being rerun
  /** The cell that has just failed, and the one that was selected then: Shift+Enter has moved on. */
  private failure: { cell: Cell; selected: Cell | null } | null = null;
  private kernelTime = 0; // of its latest message, in Unix seconds; the browser's clock may differ
  private ranAt = new Map<string, number>(); // the kernel's time at which each cell last succeeded, by id

  constructor(
    private panel: NotebookPanel,
    private workbench: IWorkbench
  ) {
    super();
    this.addClass('natslab-resume');
    this.button = h('button', { type: 'button', class: 'jp-mod-styled jp-mod-accept' }, workbench.trans.__('Resume here'));
    this.button.addEventListener('click', () => runInBackground(this.resume()));
    this.node.append(this.text, this.button);
    this.hide();
    workbench.links.kernelsChanged.connect(this.refresh, this);
    panel.sessionContext.iopubMessage.connect((_, { header }) => (this.kernelTime = Date.parse(header.date) / 1000), this);
    NotebookActions.executed.connect((_, { notebook, cell, success }) => {
      if (notebook === panel.content && cell.model.type === 'code') {
        if (ranAsExpected(success, cell.model.getMetadata('tags'))) {
          this.ranAt.set(cell.model.id, this.kernelTime);
        }
        this.failure = (success && !foundNoLab(cell)) || this.isAtTop(notebook.widgets.indexOf(cell)) ? null : { cell, selected: notebook.activeCell };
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
    if (restart && !this.failedWithoutLab) {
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
    this.rerun(!restart && this.isAtTop(selected) ? resumeIndex(this.panel) : selected, restart);
  }

  /** Return whether no code cell is above the cell at `index`. */
  private isAtTop(index: number): boolean {
    return index <= this.panel.content.widgets.findIndex(({ model }) => model.type === 'code');
  }

  /** Restart the kernel, and rerun what the task around the cell at `index` needs. The learner's code stays. */
  reset(index: number): void {
    this.rerun(solutionIndex(cellsOf(this.panel), index), true);
  }

  /** Whether the notebook has no kernel, or one in which natslab is not loaded. */
  private get needsKernel(): boolean {
    const link = this.workbench.links.linkFor(this.panel);
    return link ? link.phase === 'absent' || link.phase === 'dead' : this.hasStarted;
  }

  /** Whether the latest cell has failed while its lab is stopped or replaced. */
  private get failedWithoutLab(): boolean {
    const { panel, failure } = this;
    const state = this.workbench.links.linkFor(panel)?.state;
    if (!state || !failure || failure.cell.isDisposed) {
      return false;
    }
    const started = state.places.find(({ foreign }) => !foreign)?.started;
    return foundNoLab(failure.cell) || hasLostLab(cellsOf(panel), panel.content.widgets.indexOf(failure.cell), started, this.ranAt);
  }

  /** Run the cells that the cell at `target` needs, unless that is already in progress, and report a failure. */
  private rerun(target: number, restart: boolean): void {
    if (this.progress) {
      return;
    }
    const { trans, lessons } = this.workbench;
    const run = async (): Promise<void> => {
      this.ranAt.clear();
      lessons.replaying.add(this.panel);
      try {
        const ready = await runUpTo(this.panel, target, restart, (done, total) => {
          this.progress = trans.__('Rerunning the cells that this section needs: %1 of %2', done, total);
          this.refresh();
        });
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

  /** Show the bar while resuming, or if an unfinished lesson has no lab to continue with. */
  private refresh(): void {
    const { panel, progress } = this;
    if (panel.isDisposed || !panel.context.isReady) {
      return;
    }
    const lesson = isLesson(panel.context.path);
    panel.toggleClass('natslab-lesson', lesson);
    const isUnfinished = ({ lastRun, reachedEnd } = positionIn(panel)): boolean => !!lastRun && !reachedEnd;
    const offer = lesson && (this.needsKernel ? !!this.failure || isUnfinished() : this.failedWithoutLab);
    const { trans } = this.workbench;
    const reason = this.needsKernel
      ? trans.__('The lab and your variables are gone. Select the cell at which you want to continue.')
      : trans.__('The lesson\u2019s lab was stopped or replaced. Resuming restarts the kernel, and reruns what this cell needs.');
    this.text.textContent = progress || reason;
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
