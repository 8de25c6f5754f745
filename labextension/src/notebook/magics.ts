// Finds natslab's magics in the source of a cell, without a kernel.

import { isOwnJsCommand, MAGIC } from '../editor/tokenizer';

export const LOAD = '%load_ext natslab';

const LONG_STRING = /("""|''')[^]*?\1/g;
const LOADING = /^\s*%(?:re)?load_ext +natslab\b/;
const VIEW = /%natslab +(?:view|picture)\b/;
const LIVE_VIEW = /%natslab +view\b/;

/** Return the lines in which IPython would run a magic: of a cell magic only the first, and none in a string. */
function listLines(source: string): string[] {
  const lines = source.replace(LONG_STRING, '').trimStart().split('\n');
  return lines[0].startsWith('%%') ? lines.slice(0, 1) : lines;
}

function isMagic(line: string): boolean {
  const match = MAGIC.exec(line);
  return !!match && (match[3] !== 'js' || isOwnJsCommand(line.slice(match[0].length)));
}

/** Return whether a cell runs one of natslab's magics. */
export function usesMagic(source: string): boolean {
  return listLines(source).some(isMagic);
}

/** Return whether a cell loads natslab. */
export function loadsNatslab(source: string): boolean {
  return listLines(source).some(line => LOADING.test(line));
}

/** Return whether a cell shows a view, live or as a picture. */
export function opensView(source: string): boolean {
  return listLines(source).some(line => isMagic(line) && VIEW.test(line));
}

/** Return whether a cell creates a live view. */
export function opensLiveView(source: string): boolean {
  return listLines(source).some(line => isMagic(line) && LIVE_VIEW.test(line));
}
