// Ends the runs of a lesson's cells that can no longer get a reply, and explains that at the cell.

import { CodeCell, type Cell } from '@jupyterlab/cells';
import { NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import type { TranslationBundle } from '@jupyterlab/translation';
import { runInBackground } from '../background';
import { LostReplyError, NoReplyError, waitForReply } from '../replies';
import { h } from '../stage/dom';

/** Follows every run of a notebook's cells. Its notes are no outputs, so they are never saved. */
export class RunMonitor {
  private latestRuns = new WeakMap<Cell, { note: HTMLElement; isLost: boolean }>();

  constructor(
    private panel: NotebookPanel,
    private trans: TranslationBundle
  ) {
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      if (notebook === panel.content && cell instanceof CodeCell) {
        runInBackground(this.follow(cell));
      }
    }, panel);
  }

  /** Return whether a cell's latest run was lost with the connection. */
  isLost(cell: Cell): boolean {
    return this.latestRuns.get(cell)?.isLost ?? false;
  }

  private async follow(cell: CodeCell): Promise<void> {
    const run = { note: h('p', { class: 'natslab-connection', role: 'alert' }), isLost: false };
    const previous = cell.outputArea.future;
    this.latestRuns.get(cell)?.note.remove();
    this.latestRuns.set(cell, run);
    await Promise.resolve(); // JupyterLab sends the request right after its signal, unless the cell is empty
    const { future } = cell.outputArea;
    const kernel = this.panel.sessionContext.session?.kernel;
    if (!kernel || future === previous) {
      return;
    }
    const show = (text: string): void => {
      run.note.textContent = text;
      cell.node.append(run.note);
    };
    const showConnection = (): void =>
      kernel.connectionStatus === 'connected'
        ? run.note.remove()
        : show(this.trans.__('Waiting for a connection to the kernel\u2026'));
    kernel.connectionStatusChanged.connect(showConnection);
    showConnection();
    let isInterrupted = false;
    try {
      await waitForReply(kernel, future);
    } catch (error) {
      // With any other error, a restart or another run has cancelled it.
      run.isLost = error instanceof LostReplyError;
      isInterrupted = error instanceof NoReplyError;
    }
    kernel.connectionStatusChanged.disconnect(showConnection);
    if (run.isLost) {
      show(this.trans.__('The connection to the kernel was lost, so this cell may not have run. Run it again.'));
    } else if (isInterrupted) {
      show(this.trans.__('This cell was interrupted. Run it again.'));
    } else {
      run.note.remove();
    }
  }
}
