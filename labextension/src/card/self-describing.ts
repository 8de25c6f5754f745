// Marks the cells whose output explains their purpose, so that lesson.css can hide their source line when collapsed.

import type { Cell } from '@jupyterlab/cells';
import { NotebookActions, type NotebookWidgetFactory } from '@jupyterlab/notebook';
import { runInBackground } from '../background';

const SELF_DESCRIBING = /^%%natslab (predict|answer|check|proves)\b/;

/** From now on, add the class `natslab-tells` to predict, answer, check and proves cells when a notebook opens or they run. */
export function markSelfDescribingCells(notebooks: NotebookWidgetFactory.IFactory): void {
  /** Set or clear the class on one cell, according to its source. */
  const mark = ({ node, model }: Cell): void => {
    node.classList.toggle('natslab-tells', SELF_DESCRIBING.test(model.sharedModel.getSource()));
  };
  notebooks.widgetCreated.connect((_, { content, context }) => {
    runInBackground(context.ready.then(() => content.widgets.forEach(mark)));
  });
  NotebookActions.executed.connect((_, { cell }) => mark(cell));
}
