// The sale's chart: how long each customer has waited, and when the troubles come.

import { h, setAttr, setText } from '../stage/dom';
import type { Bar, Sale } from './wire';

const TOP = 8; // seconds; a longer wait is cut off
const STATES: Record<Bar[2], [colour: string, words: string]> = {
  done: ['done', 'in time'],
  waiting: ['flight', 'waiting'],
  late: ['retry', 'late'],
  twice: ['retry', 'twice'],
  lost: ['dead', 'lost']
};

const percent = (share: number): string => `${(100 * share).toFixed(2)}%`;

export class Chart {
  readonly el: HTMLElement;

  private legend = h('span', { class: 'pg-legend' });
  private limit = h('span', { class: 'pg-limit' });
  private bars = h('div', { class: 'pg-bars' });
  private cursor = h('i', { class: 'pg-cursor' });
  private troubles = h('div', { class: 'pg-troubles' });
  private plot = h('div', { class: 'pg-plot', role: 'img' }, this.troubles, this.limit, this.bars, this.cursor);

  constructor() {
    const caption = h('figcaption', {}, h('b', {}, 'How long each order waited'), this.legend);
    this.el = h('figure', { class: 'pg-chart', hidden: true }, caption, this.plot);
  }

  show(sale: Sale | null): void {
    this.el.hidden = !sale;
    if (!sale) {
      return;
    }
    const { bars, length, limit, now, troubles } = sale;
    setText(this.limit, `${limit} s`);
    setAttr(this.limit, 'style', `bottom:${percent(limit / TOP)}`);
    this.cursor.hidden = now === null;
    setAttr(this.cursor, 'style', `left:${percent(Math.min(1, Math.max(0, now ?? 0) / length))}`);
    troubles.forEach(([start, end, name], i) => {
      const band = this.troubles.children.item(i) ?? this.troubles.appendChild(h('span', {}, h('span', {}, name)));
      const width = Math.max(0, Math.min(end, length) - start);
      setAttr(band, 'style', `left:${percent(Math.min(1, start / length))};width:${percent(width / length)}`);
      band.toggleAttribute('data-now', now !== null && now >= start && now < end);
    });
    while (this.bars.children.length > bars.length) {
      this.bars.lastElementChild?.remove();
    }
    bars.forEach(([at, wait, state, reason], i) => {
      const bar = this.bars.children.item(i) ?? this.bars.appendChild(h('span'));
      const size = `left:${percent(at / length)};height:${percent(Math.min(1, wait / TOP))}`;
      setAttr(bar, 'style', `${size};--c:var(--${STATES[state][0]})`);
      setAttr(bar, 'data-state', state);
      setAttr(bar, 'title', reason || `Order ${i + 1} ${state === 'done' ? 'waited' : 'has waited'} ${wait} s.`);
    });
    this.showLegend(bars);
  }

  /** Name the kinds of bars that there are. */
  private showLegend(bars: Bar[]): void {
    const counts = Object.entries(STATES)
      .map(([state, [colour, words]]) => ({ state, colour, words, n: bars.filter(bar => bar[2] === state).length }))
      .filter(({ n }) => n);
    setAttr(this.plot, 'aria-label', counts.map(({ n, words }) => `${n} ${words}`).join(', ') || 'No sale has run yet');
    if (this.legend.textContent !== counts.map(({ words }) => words).join('')) {
      this.legend.replaceChildren(
        ...counts.map(({ state, colour, words }) =>
          h('span', { 'data-state': state, style: `--c:var(--${colour})` }, words)
        )
      );
    }
  }
}
