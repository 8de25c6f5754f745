// A view's data as an HTML table. Each row is linked to the mark with the same key.

import { h, printable, setAttr, setText } from './dom';
import { MONOSPACE_FIELD } from './inspector';
import { isNumericColumn, nextSortOrder, sortedIndices, type SortOrder } from './sorting';
import type { TableData } from './wire';

/** The sortable table below the picture. */
export class Table {
  readonly el: HTMLElement;
  /** Called with the key of the hovered row, or '' when there is none. */
  onHover: (key: string) => void = () => undefined;
  /** Called with the key of a clicked row. */
  onOpen: (key: string) => void = () => undefined;

  private head = h('tr');
  private body = h('tbody');
  private caption = h('caption');
  private signature = ''; // JSON of the column names shown
  private data: TableData = { columns: [], rows: [], keys: [] };
  private order: SortOrder | null = null; // null keeps the view's own order
  private rows = new Map<string, HTMLTableRowElement>();
  private highlightedKey = '';

  constructor(signal: AbortSignal) {
    const table = h('table', {}, this.caption, h('thead', {}, this.head), this.body);
    this.el = h('div', { class: 'nl-table', hidden: true, tabindex: 0, role: 'region', 'aria-label': 'Table' }, table);
    const rowKey = (event: Event): string =>
      (event.target as Element).closest<HTMLElement>('tbody tr')?.dataset.key ?? '';
    this.body.addEventListener('pointerover', event => this.onHover(rowKey(event)), { signal });
    this.body.addEventListener('pointerleave', () => this.onHover(''), { signal });
    this.body.addEventListener('click', event => this.onOpen(rowKey(event)), { signal });
    this.head.addEventListener('click', event => this.cycleSort((event.target as Element).closest('th')), { signal });
  }

  /** Handle a click on a column header: sort by that column, then in reverse, then restore the view's order. */
  private cycleSort(th: HTMLTableCellElement | null): void {
    if (th) {
      this.order = nextSortOrder(this.order, th.cellIndex, isNumericColumn(this.data.rows, th.cellIndex));
      this.show(this.data);
    }
  }

  /** Display `data` in the current sort order, reusing row elements by key. New columns reset the order. */
  show(data: TableData): void {
    this.data = data;
    const { columns } = data;
    const signature = JSON.stringify(columns);
    if (signature !== this.signature) {
      this.signature = signature;
      this.order = null;
      this.head.replaceChildren(...columns.map(name => h('th', { scope: 'col' }, h('button', { type: 'button' }, printable(name)))));
      this.body.replaceChildren();
      this.rows.clear();
    }
    const pinned = new Set(data.apart);
    const order = sortedIndices(data.rows, this.order, i => pinned.has(data.keys[i]));
    const [rows, keys] = [order.map(i => data.rows[i]), order.map(i => data.keys[i])];
    const isNumeric = columns.map((_, i) => i > 0 && isNumericColumn(rows, i));
    [...this.head.children].forEach((th, i) => {
      th.classList.toggle('nl-number', isNumeric[i]);
      setAttr(th, 'aria-sort', this.order?.column !== i ? '' : this.order.descending ? 'descending' : 'ascending');
    });
    setText(this.caption, `${rows.length} row${rows.length === 1 ? '' : 's'}`);
    const rendered = new Map<string, HTMLTableRowElement>();
    let nextRow = this.body.firstElementChild;
    rows.forEach((cells, i) => {
      const key = String(keys[i] ?? i);
      const name = rendered.has(key) ? `${key}\u0000${i}` : key;
      const tr = this.rows.get(name) ?? h('tr', {}, ...columns.map(() => h('td')));
      tr.dataset.key = key;
      columns.forEach((_, c) => {
        setText(tr.cells[c], printable(String(cells[c] ?? '')));
        tr.cells[c].classList.toggle('nl-number', isNumeric[c]);
        tr.cells[c].classList.toggle('nl-mono', MONOSPACE_FIELD.test(columns[c]));
      });
      rendered.set(name, tr);
      if (tr === nextRow) {
        nextRow = nextRow.nextElementSibling;
      } else {
        this.body.insertBefore(tr, nextRow);
      }
    });
    for (const [name, tr] of this.rows) {
      if (rendered.get(name) !== tr) {
        tr.remove();
      }
    }
    this.rows = rendered;
    this.highlight(this.highlightedKey);
  }

  /** Highlight the rows with this key ('' for none), and scroll the table to them unless it is hovered. */
  highlight(key: string): void {
    this.highlightedKey = key;
    for (const tr of this.rows.values()) {
      const highlighted = key !== '' && tr.dataset.key === key;
      tr.classList.toggle('nl-lit', highlighted);
      if (highlighted && !this.el.hidden && !this.body.matches(':hover')) {
        // Scroll only the table, never the page.
        const top = tr.offsetTop - 30;
        if (top < this.el.scrollTop || tr.offsetTop + tr.offsetHeight > this.el.scrollTop + this.el.clientHeight) {
          this.el.scrollTop = top;
        }
      }
    }
  }
}
