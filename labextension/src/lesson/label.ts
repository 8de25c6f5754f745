// The label that replaces the first line of a collapsed cell, and the button that shows the cell's source.

import type { CodeCell } from '@jupyterlab/cells';
import type { TranslationBundle } from '@jupyterlab/translation';
import { outputsOf } from '../notebook/outputs';
import { describeCell } from '../resume/run';
import { h } from '../stage/dom';
import type { Prediction } from './prediction';
import { roleOf, type Role } from './roles';
import { codeOf } from './title';

/** Return a label's title and note. They never quote the cell, which would give away an answer. */
function describeRole(role: Role, authorsLabel: unknown, hasRun: boolean, trans: TranslationBundle): [string, string] {
  const pending = hasRun ? '' : trans.__('appears when you run the code above');
  switch (role) {
    case 'predict':
      return [trans.__('Prediction'), ''];
    case 'answer':
      return [trans.__('Result'), pending];
    case 'picture':
      return [trans.__('Picture'), pending];
    case 'proves':
      return [trans.__('Proof'), hasRun ? '' : trans.__('verifies what the server did')];
    case 'check':
      return [trans.__('Check'), trans.__('tests your solution, and offers hints')];
    case 'recall':
      return [trans.__('Review'), hasRun ? trans.__('no questions to repeat') : trans.__('repeats questions that you missed in other lessons')];
    case 'measure':
      return [trans.__('Measurement'), ''];
    default:
      return [typeof authorsLabel === 'string' && authorsLabel ? authorsLabel : trans.__('Hidden code'), ''];
  }
}

/**
 * Label a rendered code cell whenever it is collapsed; its "Run" button calls `run`. For lesson.css, the cell's node
 * gets `data-natslab-role`, and `data-natslab-shows`: "label", "question", "output" or "error".
 */
export function addLabel(cell: CodeCell, prediction: Prediction | undefined, run: () => void, trans: TranslationBundle): void {
  const { model, node } = cell;
  const toggle = h('button', { type: 'button', class: 'natslab-source', title: trans.__('Show or hide the source of this cell') }, trans.__('source'));
  const runButton = h('button', { type: 'button' }, trans.__('Run'));
  const [title, note] = [h('strong'), h('span')];
  const label = h('div', { class: 'natslab-label' }, toggle, prediction?.node ?? '', h('p', {}, title, note, runButton));
  toggle.addEventListener('click', () => (cell.inputHidden = !cell.inputHidden));
  runButton.addEventListener('click', run);
  label.addEventListener('keydown', event => {
    if (event.key === 'Enter' && !event.shiftKey && !event.ctrlKey && !event.metaKey) {
      event.stopPropagation(); // it presses the button, and must not open the editor
    }
  });

  const update = (): void => {
    if (cell.isDisposed) {
      return;
    }
    // The lesson's own cells do not save being expanded, and keep the button that collapses them again.
    label.hidden = !cell.inputHidden && !!cell.syncCollapse;
    node.classList.toggle('natslab-collapsed', cell.inputHidden);
    if (label.hidden) {
      delete node.dataset.natslabRole;
      delete node.dataset.natslabShows;
      return;
    }
    const role = roleOf(describeCell(cell));
    prediction?.setSource(role === 'predict' ? codeOf(cell) : '');
    const outputs = outputsOf(cell);
    const failed = outputs.some(({ type, data }) => type === 'error' || 'application/vnd.jupyter.stderr' in data);
    const explainsItself = outputs.length > 0 && !['code', 'measure', 'check'].includes(role) && !cell.outputHidden;
    const isRunning = model.executionState === 'running';
    const authorsLabel = (model.getMetadata('natslab') as { label?: unknown } | null | undefined)?.label;
    const [name, purpose] = describeRole(role, authorsLabel, model.executionCount !== null, trans);
    node.dataset.natslabRole = role;
    node.dataset.natslabShows = failed ? 'error' : prediction?.node.hidden === false ? 'question' : explainsItself ? 'output' : 'label';
    // A proof that was not tried prints its claim too, but without the check mark.
    const hasCheckMark = outputs.some(({ data }) => /^\u2713 /m.test(String(data['application/vnd.jupyter.stdout'] ?? '')));
    node.classList.toggle('natslab-proved', role === 'proves' && hasCheckMark);
    title.textContent = name;
    note.textContent = isRunning ? trans.__('running\u2026') : failed ? '' : purpose;
    runButton.hidden = isRunning || (role !== 'check' && role !== 'code');
    toggle.setAttribute('aria-expanded', String(!cell.inputHidden));
  };
  node.querySelector('.jp-Cell-header')?.append(label);
  model.contentChanged.connect(update, cell);
  model.stateChanged.connect(update, cell);
  model.outputs.changed.connect(update, cell);
  // No signal reports that a cell was collapsed.
  const observer = new MutationObserver(update);
  node.querySelectorAll('.jp-Cell-inputWrapper, .jp-Cell-outputWrapper').forEach(wrapper => observer.observe(wrapper, { childList: true }));
  update();
}
