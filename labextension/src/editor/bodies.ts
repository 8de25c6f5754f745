// Detects the language of a cell magic's body, and tokenizes it.

import { isOwnJsCommand, splitWords, tokenizeCommand, type Magic, type MagicName, type Token } from './tokenizer';

/**
 * python: left to JupyterLab. config: YAML or JSON. conf: nats-server syntax. payload: plain text or JSON. script: one
 * command per line. program: a snippet in a language with braces.
 */
export type BodyLanguage = 'python' | 'config' | 'conf' | 'payload' | 'script' | 'program';

const ALIASES: Record<string, string> = { str: 'stream', st: 'stream', con: 'consumer', obj: 'object', srv: 'server', publish: 'pub' };
const CONFIG_GROUPS = new Set(['stream', 'consumer', 'kv', 'object', 'counter']);

/** Return the language of the body under a magic line; null for a line magic, or one without a subcommand. */
export function bodyLanguage(line: string, { tree, cell, start }: Magic): BodyLanguage | null {
  if (!cell) {
    return null;
  }
  const args = splitWords(line, start).words.filter(({ text }) => !text.startsWith('-'));
  const [first = '', second = ''] = args.map(({ text }) => ALIASES[text] ?? text);
  if (!first || (tree === 'js' && !isOwnJsCommand(line.slice(start)))) {
    return null; // any other %%js is JavaScript
  }
  if (tree === 'natslab' && first === 'snippet' && /--language[ =](go|java|typescript|rust|csharp)/.test(line)) {
    return 'program';
  }
  if (tree === 'natslab') {
    return ['reload', 'conf', 'config', 'audit'].includes(first) ? 'conf' : ['check', 'proves', 'needs'].includes(first) ? 'python' : 'payload';
  }
  if (first === 'script') {
    return 'script';
  }
  if (first === 'reply' || (first === 'service' && second === 'serve')) {
    return 'python';
  }
  if (first === 'server' && second === 'config') {
    return 'conf';
  }
  if (CONFIG_GROUPS.has(first) && !['put', 'create', 'update'].includes(second)) {
    return 'config';
  }
  return 'payload';
}

const ATOM = /^(true|false|null|yes|no|on|off|~)$/;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?(ns|us|ms|s|m|h|d|[KMGT]i?B?)?$/;

/** Return the tokens of one line of JSON, which may be incomplete. */
export function tokenizeJson(line: string): Token[] {
  const tokens: Token[] = [];
  const pattern = /"(?:[^"\\]|\\.)*"?|'[^']*'|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|\b(?:true|false|null)\b|[{}[\],:]/g;
  for (const { index: from, 0: text } of line.matchAll(pattern)) {
    const to = from + text.length;
    if (text[0] === '"' || text[0] === "'") {
      tokens.push({ from, to, kind: /^\s*:/.test(line.slice(to)) ? 'key' : 'string' });
    } else {
      tokens.push({ from, to, kind: /[\d-]/.test(text[0]) ? 'number' : /[a-z]/.test(text[0]) ? 'atom' : 'punctuation' });
    }
  }
  return tokens;
}

/** Return the tokens of the YAML value between `from` and `end`; none for unquoted text. */
function tokenizeYamlValue(line: string, from: number, end: number): Token[] {
  const text = line.slice(from, end).trimEnd();
  const to = from + text.length;
  if (!text) {
    return [];
  }
  if (/^["'].*["']$/.test(text)) {
    return [{ from, to, kind: 'string' }];
  }
  if (/^[[{]/.test(text)) {
    return tokenizeJson(line.slice(0, to)).filter(token => token.from >= from);
  }
  return ATOM.test(text) ? [{ from, to, kind: 'atom' }] : NUMBER.test(text) ? [{ from, to, kind: 'number' }] : [];
}

/** Return the index at which a comment starts, outside quotes and at the start of a word; -1 if there is none. */
function findComment(line: string, marker: RegExp): number {
  let quote = '';
  for (let i = 0; i < line.length; i++) {
    const c = line[i];
    if (quote) {
      quote = c === quote ? '' : quote;
    } else if (c === '"' || c === "'") {
      quote = c;
    } else if ((i === 0 || /\s/.test(line[i - 1])) && marker.test(line.slice(i))) {
      return i;
    }
  }
  return -1;
}

/** Return the tokens of one line of YAML. */
export function tokenizeYaml(line: string): Token[] {
  const commentStart = findComment(line, /^#/);
  const end = commentStart < 0 ? line.length : commentStart;
  const tokens: Token[] = [];
  let from = 0;
  const dash = /^(\s*)((?:- +)+|-$)/.exec(line);
  if (dash) {
    from = dash[0].length;
    tokens.push({ from: dash[1].length, to: dash[1].length + 1, kind: 'punctuation' });
  }
  const key = /^(\s*)([\w$.-]+|"[^"]*"|'[^']*')(\s*)(:)(?=\s|$)/.exec(line.slice(from, end));
  if (key) {
    const begin = from + key[1].length;
    tokens.push({ from: begin, to: begin + key[2].length, kind: 'key' });
    const colon = begin + key[2].length + key[3].length;
    tokens.push({ from: colon, to: colon + 1, kind: 'punctuation' });
    from = colon + 1;
  }
  from += /^\s*/.exec(line.slice(from, end))?.[0].length ?? 0;
  tokens.push(...tokenizeYamlValue(line, from, end));
  if (commentStart >= 0) {
    tokens.push({ from: commentStart, to: line.length, kind: 'comment' });
  }
  return tokens;
}

/** Return the tokens of one line of nats-server configuration: `key value`, `key: value`, `key = value`, braces. */
export function tokenizeConf(line: string): Token[] {
  const commentStart = findComment(line, /^(#|\/\/)/);
  const end = commentStart < 0 ? line.length : commentStart;
  const tokens: Token[] = [];
  const pattern = /"[^"]*"?|'[^']*'?|[{}[\],]|[:=]|\$\w+|[^\s{}[\],:="']+(?::[^\s{}[\],:="']+)*/g;
  let expectKey = true;
  for (const { index: from, 0: text } of line.slice(0, end).matchAll(pattern)) {
    const to = from + text.length;
    if (/^[{}[\],:=]$/.test(text)) {
      tokens.push({ from, to, kind: 'punctuation' });
      expectKey = text === '{' || text === ',' || text === '}';
    } else if (expectKey && /^["']?[A-Za-z_$]/.test(text)) {
      tokens.push({ from, to, kind: text.startsWith('$') ? 'template' : 'key' });
      expectKey = false;
    } else if (/^["']/.test(text)) {
      tokens.push({ from, to, kind: 'string' });
    } else if (ATOM.test(text)) {
      tokens.push({ from, to, kind: 'atom' });
    } else if (NUMBER.test(text)) {
      tokens.push({ from, to, kind: 'number' });
    } else if (text.startsWith('$')) {
      tokens.push({ from, to, kind: 'template' });
    }
  }
  if (commentStart >= 0) {
    tokens.push({ from: commentStart, to: line.length, kind: 'comment' });
  }
  return tokens;
}

/** Return the tokens of one command in `%%nats script`, which may start with nats, js or natslab. */
function tokenizeScriptLine(line: string): Token[] {
  const match = /^(\s*)(natslab|nats|js)(?=\s)/.exec(line);
  const tree = (match?.[2] ?? 'nats') as MagicName;
  const start = match?.[0].length ?? 0;
  const prefix: Token[] = match ? [{ from: match[1].length, to: start, kind: 'magic' }] : [];
  return [...prefix, ...tokenizeCommand(line, tree, start)];
}

const PROGRAM_TOKEN = /(\/\/.*)|("(?:[^"\\]|\\.)*"|`[^`]*`|'(?:[^'\\]|\\.)*')|\b(?:async|await|break|case|catch|class|const|continue|defer|else|fn|for|func|function|if|import|let|match|package|return|switch|throw|try|use|var|while)\b/g;

/** Return the comments, strings and common keywords in one line of a program. */
function tokenizeProgram(line: string): Token[] {
  return [...line.matchAll(PROGRAM_TOKEN)].map(({ index: from, 0: text, 1: comment, 2: string }) => ({
    from,
    to: from + text.length,
    kind: comment ? 'comment' : string ? 'string' : 'key'
  }));
}

/** Return the line tokenizer for a body language; `firstLine`, the first non-empty line, decides whether it is JSON. */
export function tokenizerFor(language: BodyLanguage, firstLine: string): (line: string) => Token[] {
  const isJson = /^\s*[[{]/.test(firstLine);
  switch (language) {
    case 'script':
      return tokenizeScriptLine;
    case 'program':
      return tokenizeProgram;
    case 'conf':
      return tokenizeConf;
    case 'config':
      return isJson ? tokenizeJson : tokenizeYaml;
    case 'payload':
      return isJson ? tokenizeJson : () => [];
    default:
      return () => [];
  }
}
