// The buttons, steppers and fields that stand for a cell of what-if questions. Each changes the visible code, and runs it.

import type { Cell } from '@jupyterlab/cells';
import type { TranslationBundle } from '@jupyterlab/translation';
import { renderInline } from '../lesson/prediction';
import { codeOf, removeTitle } from '../lesson/title';
import { h, stopRepeatedClick } from '../stage/dom';
import type { Edits } from './edits';
import { applyQuestion, findValue, readQuestions, setValue, type Question } from './questions';

const FIELDS_KEY = 'natslab-fields'; // in a cell's metadata: the value that each field last wrote, by its label

/** What the controls need from their lesson. */
export interface ControlsHost {
  edits: Edits;
  trans: TranslationBundle;
  /** Run the experiments from `first` to `last`. */
  run(first: Cell, last: Cell): void;
}

/** A control's element, and a function that makes it agree with the code. */
type Control = [HTMLElement, () => void];

/** The controls of one cell's questions, for the card of the cell with the id `experiment`. */
export interface Controls {
  experiment: string;
  elements: HTMLElement[];
}

/** Return the controls of a cell's questions, which follow the code for as long as it exists; null if it has none. */
export function createControls(cell: Cell, host: ControlsHost): Controls | null {
  const { edits } = host;
  const questions = readQuestions(cell.model.getMetadata('natslab'), edits.originals);
  if (!questions.length) {
    return null;
  }
  const controls = [
    ...questions.filter(({ values }) => !values).map(question => createButton(question, host)),
    ...questions.filter(({ values }) => values).map(question => createValueControl(question, host))
  ];
  const update = (): void => controls.forEach(([, redraw]) => redraw());
  edits.changed.connect(update, cell);
  update();
  return { experiment: questions[0].experiment, elements: controls.map(([element]) => element) };
}

/** Return a button that gives the section exactly a question's changes, or takes them back. */
function createButton(question: Question, host: ControlsHost): Control {
  const { edits } = host;
  const sources = applyQuestion(question, edits.originals);
  const button = h('button', { type: 'button' }, ...renderInline(question.text));
  const isApplied = (): boolean =>
    edits.listSection(question.experiment).every(cell => {
      const wanted = sources[cell.model.id];
      return wanted === undefined ? !edits.isChanged(cell) : codeOf(cell) === wanted;
    });
  button.addEventListener('click', stopRepeatedClick, { capture: true });
  button.addEventListener('click', () => {
    const wanted = isApplied() ? {} : sources;
    const section = edits.listSection(question.experiment);
    const affected = section.filter(cell => edits.isChanged(cell) || cell.model.id in wanted);
    affected.forEach(cell => edits.replace(cell, wanted[cell.model.id] ?? edits.originals[cell.model.id]));
    host.run(affected[0], section[section.length - 1]);
  });
  const redraw = (): void => {
    button.disabled = [question.experiment, ...Object.keys(sources)].some(id => !edits.find(id));
    const isPressed = !button.disabled && isApplied();
    button.setAttribute('aria-pressed', String(isPressed));
  };
  return [button, redraw];
}

/** Return a stepper, or a field with suggestions. It keeps the cell's other changes. */
function createValueControl(question: Question, host: ControlsHost): Control {
  const { edits, trans } = host;
  const { label = '', values = [], field } = question;
  const id = question.changes[0].cell;
  const original = edits.originals[id];
  const readFields = (): Record<string, unknown> => edits.find(id)?.model.getMetadata(FIELDS_KEY) ?? {};
  const withTypedValue = (): Question => ({ ...question, values: [...values, String(readFields()[label] ?? '')] });
  const readValue = (source = removeTitle(edits.find(id)?.model.sharedModel.getSource() ?? '')): string => {
    const place = findValue(withTypedValue(), original, source);
    return place ? source.slice(...place) : '';
  };
  const choose = (value: string | undefined): void => {
    const [cell, experiment] = [edits.find(id), edits.find(question.experiment)];
    if (cell && experiment && value) {
      const [source, current] = [codeOf(cell), withTypedValue()];
      if (field) {
        cell.model.setMetadata(FIELDS_KEY, { ...readFields(), [label]: value });
      }
      edits.replace(cell, setValue(current, original, source, value), !!findValue(current, original, source));
      host.run(cell, experiment);
    }
  };
  const name = label.replace(/^the /, '');
  const group = h('span', { role: 'group', 'aria-label': name }, h('span', {}, ...renderInline(name)));
  if (field) {
    const examples = trans.__('For example: %1. Press Enter to run it.', values.join(', '));
    const input = h('input', { 'aria-label': name, title: examples, spellcheck: 'false', size: 16 });
    const run = h('button', { type: 'button' }, trans.__('Run'));
    run.addEventListener('click', () => choose(input.value.trim()));
    input.addEventListener('keydown', ({ key, shiftKey }) => key === 'Enter' && !shiftKey && run.click());
    group.append(input, run);
    return [group, () => (input.value = readValue())];
  }
  const shown = h('output', { 'aria-live': 'polite' });
  // From a value that the learner has typed, the steps go on from the original one.
  const findNext = (by: number): string | undefined =>
    values[values.indexOf(values.includes(readValue()) ? readValue() : readValue(original)) + by];
  const steps = [-1, 1].map(by => {
    const title = by < 0 ? trans.__('Decrease %1', name) : trans.__('Increase %1', name);
    const button = h('button', { type: 'button', 'aria-label': title }, by < 0 ? '\u2212' : '+');
    button.addEventListener('click', () => choose(findNext(by)));
    return { button, by };
  });
  group.append(steps[0].button, shown, steps[1].button);
  const redraw = (): void => {
    shown.textContent = readValue() || '?';
    // Not `disabled`, which would drop the keyboard's focus.
    steps.forEach(({ button, by }) => button.setAttribute('aria-disabled', String(findNext(by) === undefined)));
  };
  return [group, redraw];
}
