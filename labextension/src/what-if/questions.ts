// What-if questions and edits as changes to text. The questions are parsed by natslab/course/lessons/what_if.py.

const SLOT = '___';
const PLACEHOLDER = '\0'; // a value of one word that no code contains

/** The replacement of a text that occurs once in the original of the cell with this id. */
export interface Change {
  cell: string;
  old: string;
  new: string;
}

/** A question about the cell `experiment`. With `values` it is a stepper, or a `field` that takes any value. */
export interface Question {
  text: string;
  experiment: string;
  changes: Change[];
  label?: string;
  values?: string[];
  field?: boolean;
}

/** The source of cells, by id. */
export type Sources = Record<string, string>;

/** Return the questions in a cell's metadata `natslab` whose changes fit these originals. */
export function readQuestions(metadata: unknown, originals: Sources): Question[] {
  const listed = (metadata as { what_if?: unknown } | null | undefined)?.what_if;
  const fits = (change: Partial<Change> | null): boolean =>
    typeof change?.old === 'string' &&
    typeof change.new === 'string' &&
    !!originals[String(change.cell)]?.includes(change.old);
  return (Array.isArray(listed) ? listed : []).filter(
    (question: Partial<Question> | null) =>
      typeof question?.text === 'string' &&
      Array.isArray(question.changes) &&
      question.changes.length > 0 &&
      question.changes.every(fits) &&
      Array.isArray(question.values ?? [])
  );
}

/** Return the sources of the cells that a question changes, starting from their originals. */
export function applyQuestion({ changes }: Question, originals: Sources): Sources {
  const sources: Sources = {};
  for (const change of changes) {
    sources[change.cell] = (sources[change.cell] ?? originals[change.cell]).replace(change.old, () => change.new);
  }
  return sources;
}

/**
 * Return where a control's value stands in its cell's `source`; null if an edit has removed that place.
 *
 * The code does not show where a value with spaces or commas ends, so the question's `values` are tried first.
 */
export function findValue(question: Question, original: string, source: string): [number, number] | null {
  const [change] = question.changes;
  const values = (question.values ?? []).filter(Boolean).sort((a, b) => b.length - a.length);
  for (const value of values) {
    for (let at = source.indexOf(value); at >= 0; at = source.indexOf(value, at + 1)) {
      const place = findWord(change, original, source.slice(0, at) + PLACEHOLDER + source.slice(at + value.length));
      if (place?.[0] === at && place[1] === at + PLACEHOLDER.length) {
        return [at, at + value.length];
      }
    }
  }
  return findWord(change, original, source);
}

/** Like `findValue`, for a value that ends at the change's text after the slot, or else with its first word. */
function findWord(change: Change, original: string, source: string): [number, number] | null {
  const template = original.replace(change.old, () => change.new.replace(SLOT, PLACEHOLDER));
  const start = template.indexOf(PLACEHOLDER);
  // Where the change has no text beside its slot, a character that touches the value bounds it, such as a quote.
  const neighbours = [start - 1, start + 1].map(at => template.charAt(at).replace(/[\s,)]/, ''));
  const [before, after] = change.new
    .split(SLOT)
    .map((text, side) => text || (neighbours[side] ?? ''))
    .map(text => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
  const pattern = new RegExp(`(?<=${before})${after ? `[^\\n]*?(?=${after})` : `[^\\s,)]*`}`, 'g');
  const [inOriginal, inSource] = [template, source].map(text => [...text.matchAll(pattern)]);
  const match = inOriginal.length === inSource.length && inSource[inOriginal.findIndex(({ index }) => index === start)];
  return match ? [match.index, match.index + match[0].length] : null;
}

/** Return a cell's source with a control set to `value`; from the original if the source has no place for it. */
export function setValue(question: Question, original: string, source: string, value: string): string {
  const place = findValue(question, original, source);
  const [{ old, new: template }] = question.changes;
  return place
    ? source.slice(0, place[0]) + value + source.slice(place[1])
    : original.replace(old, () => template.replace(SLOT, () => value));
}

/** Return the ranges of `source` that differ from `original`: of each changed line, the words that are new. */
export function findChangedRanges(original: string, source: string): [number, number][] {
  const lines = source.split('\n');
  const originalLines = original.split('\n');
  const replaced = originalLines.filter(line => !lines.includes(line)).map(toWords);
  const ranges: [number, number][] = [];
  let offset = 0;
  for (const line of lines) {
    if (!originalLines.includes(line)) {
      const words = toWords(line);
      const spans = replaced.map(old => measureCommonEnds(old, words)).sort((a, b) => b[0] + b[1] - a[0] - a[1]);
      const [head, tail] = spans[0] ?? [0, 0];
      if (head + tail < line.length) {
        ranges.push([offset + head, offset + line.length - tail]);
      }
    }
    offset += line.length + 1;
  }
  return ranges;
}

function toWords(line: string): string[] {
  return line.match(/[\w.-]+|[^\w.-]/g) ?? [];
}

/** Return the number of characters with which two lines begin alike, and with which they end alike. */
function measureCommonEnds(a: string[], b: string[]): [number, number] {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && a[head] === b[head]) {
    head++;
  }
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) {
    tail++;
  }
  return [b.slice(0, head).join('').length, b.slice(b.length - tail).join('').length];
}
