// The sale's table of runs, and the verdict on the latest with its hints.

import { h, setText } from '../stage/dom';
import { createButton, keepUnits } from './elements';
import { showNote } from './goals';
import type { Run, Sale } from './wire';

const COLOURS = { running: 'flight', passed: 'done', failed: 'dead', unscored: 'ink3' };

function createRow(run: Run, number: number, limit: number): HTMLElement {
  const design = h(
    'th',
    { scope: 'row' },
    h('span', {}, run.state === 'passed' ? '✓' : String(number)),
    h('span', {}, keepUnits(run.design))
  );
  if (run.state === 'unscored') {
    return h('tr', { 'data-state': run.state }, design, h('td', { colspan: 3, class: 'ink3' }, 'not scored'));
  }
  const cell = (text: string, isMissed: boolean): HTMLElement =>
    h('td', { class: isMissed ? 'dead w6' : 'done' }, text);
  return h(
    'tr',
    { 'data-state': run.state },
    design,
    cell(String(run.lost), run.lost > 0),
    cell(String(run.twice), run.twice > 0),
    cell(`${run.wait.toFixed(1)}${run.is_waiting && run.state !== 'running' ? '+' : ''} s`, run.wait > limit)
  );
}

export class SaleTable {
  readonly el: HTMLElement;

  private rows = h('tbody');
  private table: HTMLElement;
  private note = h('div', { class: 'pg-note', role: 'status' });
  private best = h('p', { class: 'pg-best' });
  private advice = h('p', { class: 'pg-advice', role: 'status' });
  private finish: HTMLElement;
  private shown = { rows: '', verdict: '' };

  /** `runButton` is the element that has the sale's own control. */
  constructor(runButton: HTMLElement, onFinish: () => unknown) {
    const headings = ['your design', 'lost', 'twice', 'slowest'].map(text => h('th', { scope: 'col' }, text));
    this.table = h('table', { class: 'pg-runs' }, h('thead', {}, h('tr', {}, ...headings)), this.rows);
    this.finish = createButton('Finish →', 'pg-button pg-strong pg-next', onFinish);
    const buttons = h('div', { class: 'pg-buttons' }, runButton, this.finish);
    this.el = h('div', { class: 'pg-section' }, buttons, this.note, this.table, this.best, this.advice);
  }

  show({ runs, first, limit, best, advice }: Sale): void {
    setText(this.advice, advice);
    const latest = runs.at(-1);
    const shown = { rows: JSON.stringify([first, runs]), verdict: `${first + runs.length} ${latest?.verdict ?? ''}` };
    if (shown.rows !== this.shown.rows) {
      this.rows.replaceChildren(...runs.map((run, i) => createRow(run, first + i, limit)).reverse());
    }
    if (shown.verdict !== this.shown.verdict) {
      this.showVerdict(latest);
    }
    this.shown = shown;
    this.table.hidden = !runs.length;
    this.finish.hidden = !best || latest?.state === 'running';
    this.el.toggleAttribute('data-passed', !this.finish.hidden);
    const isInTable = runs.some(run => run.state === 'passed' && best.includes(` ${run.wait} s`));
    setText(this.best, best && !isInTable ? `Your best: ${best}` : '');
  }

  /** Show a run's verdict, with a button that reveals its hints one by one. */
  private showVerdict(run?: Run): void {
    this.note.replaceChildren();
    if (!run?.verdict) {
      return;
    }
    showNote(this.note, run.verdict, COLOURS[run.state]);
    const hints = [...run.hints];
    const hint = h('p', { class: 'pg-hint', tabindex: -1, hidden: true });
    const button = createButton('Hint', 'pg-link', () => {
      setText(hint, keepUnits(hints.shift() ?? ''));
      setText(button, 'Tell me');
      hint.hidden = false;
      if (!hints.length) {
        hint.focus({ preventScroll: true });
        button.remove();
      }
    });
    this.note.append(...(hints.length ? [hint, button] : []));
  }
}
