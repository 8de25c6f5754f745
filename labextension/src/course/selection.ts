// Keeps the selected cell of each open lesson across a reload, after which JupyterLab selects the first.

import type { INotebookTracker, NotebookPanel } from '@jupyterlab/notebook';
import { runInBackground } from '../background';
import { isLesson } from '../panel/progress';
import { selectCell } from '../resume/run';

const keyOf = ({ context }: NotebookPanel): string => `natslab:selected/${context.path}`; // in sessionStorage

/** Select the cell that was selected before the reload, unless the URL or a link has chosen another place. */
async function restoreSelection(panel: NotebookPanel, restored: Promise<void>): Promise<void> {
  const id = sessionStorage.getItem(keyOf(panel));
  sessionStorage.removeItem(keyOf(panel));
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  if (id && navigation?.type === 'reload' && !window.location.hash) {
    await Promise.all([panel.context.ready, panel.revealed, restored]);
    const index = panel.content.widgets.findIndex(({ model }) => model.id === id);
    if (index > 0 && panel.content.activeCellIndex <= 0) {
      selectCell(panel, index);
    }
  }
}

/** Store the lessons' selections when the page is left, and restore them once the layout is `restored`. */
export function keepSelections(notebooks: INotebookTracker, restored: Promise<void>): void {
  window.addEventListener('pagehide', () =>
    notebooks.forEach(panel => {
      if (isLesson(panel.context.path) && panel.content.activeCell) {
        sessionStorage.setItem(keyOf(panel), panel.content.activeCell.model.id);
      }
    })
  );
  notebooks.forEach(panel => runInBackground(restoreSelection(panel, restored)));
  notebooks.widgetAdded.connect((_, panel) => runInBackground(restoreSelection(panel, restored)));
}
