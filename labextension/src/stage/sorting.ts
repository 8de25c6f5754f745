// Sorts table rows by one column: numbers by value, text in natural order, and empty cells last.

const NUMBER = /^[-\u2212+]?\d[\d ]*(?:\.\d+)?(?: ?(%|ms|s|µs|B|KB|MB))?$/;
const UNITS: Record<string, number> = { µs: 1e-6, ms: 1e-3, s: 1, B: 1, KB: 1e3, MB: 1e6 };
const collator = new Intl.Collator(undefined, { numeric: true });

/** The column to sort by, and the direction. */
export interface SortOrder {
  column: number;
  descending: boolean;
}

/** Return whether a cell is empty or only a dash. */
function isEmpty(cell: string): boolean {
  return cell === '' || cell === '-' || cell === '–';
}

/** Return a numeric cell's value, with durations converted to seconds and sizes to bytes. */
function parseNumber(cell: string): number {
  const unit = NUMBER.exec(cell)?.[1] ?? '';
  return parseFloat(cell.replace('\u2212', '-').replace(/ /g, '')) * (UNITS[unit] ?? 1);
}

/** Return whether there are rows, and every cell of the column is a number or empty. */
export function isNumericColumn(rows: string[][], column: number): boolean {
  return rows.length > 0 && rows.every(row => isEmpty(row[column] ?? '') || NUMBER.test(row[column]));
}

/**
 * Return the order after a click on a column header. The first click sorts numbers descending and text ascending, the
 * second reverses that, and the third returns null (unsorted).
 */
export function nextSortOrder(current: SortOrder | null, column: number, numeric: boolean): SortOrder | null {
  if (current?.column !== column) {
    return { column, descending: numeric };
  }
  return current.descending === numeric ? { column, descending: !numeric } : null;
}

/**
 * Return the row indices in sorted order (unchanged if `order` is null); the sort is stable. Pinned rows are not
 * sorted: leading ones stay at the top, and the others go to the bottom.
 */
export function sortedIndices(rows: string[][], order: SortOrder | null, isPinned: (i: number) => boolean): number[] {
  const indices = rows.map((_, i) => i);
  if (!order) {
    return indices;
  }
  const { column, descending } = order;
  const numeric = isNumericColumn(rows, column);
  const firstUnpinned = indices.find(i => !isPinned(i)) ?? indices.length;
  const [top, bottom] = [indices.filter(i => isPinned(i) && i < firstUnpinned), indices.filter(i => isPinned(i) && i >= firstUnpinned)];
  /** Compare rows `i` and `j`; empty cells come last in both directions. */
  const compare = (i: number, j: number): number => {
    const [a, b] = [rows[i][column] ?? '', rows[j][column] ?? ''];
    if (isEmpty(a) || isEmpty(b)) {
      return Number(isEmpty(a)) - Number(isEmpty(b));
    }
    const comparison = numeric ? parseNumber(a) - parseNumber(b) : collator.compare(a, b);
    return descending ? -comparison : comparison;
  };
  return [...top, ...indices.filter(i => !isPinned(i)).sort(compare), ...bottom];
}
