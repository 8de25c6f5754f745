// Tokenizes a natslab command into subcommands, flags, subjects and strings. It needs no kernel, so highlighting is
// immediate.

export type TokenKind =
  | 'magic'
  | 'verb'
  | 'flag'
  | 'subject' // a token of a subject
  | 'wildcard'
  | 'dot' // between the tokens of a subject
  | 'string'
  | 'number'
  | 'template'
  | 'comment'
  | 'key'
  | 'atom'
  | 'punctuation';

export interface Token {
  from: number;
  to: number;
  kind: TokenKind;
}

export type MagicName = 'nats' | 'js' | 'natslab';

/** Matches the start of a natslab magic. Groups: indentation and assignment, the percent signs, the magic's name. */
export const MAGIC = /^(\s*(?:[\w.,\s()[\]]+=\s*)?)(%{1,2})(natslab|nats|js)(?=\s|$)/;

// The commands of %js; see natslab._util.js_commands.py.
const JS_COMMANDS = 'stream str st ms s consumer con obs c kv object obj counter ctr apply help';
const JS_COMMAND = new RegExp(`^\\s*(-.*\\s)?(${JS_COMMANDS.replaceAll(' ', '|')}|--help|-h)(\\s*;?\\s*$|\\s+([\\w'"#]|--?\\w|\\{=))`);

/** Return whether the text after `%js` or `%%js` is one of natslab's commands. IPython and many notebooks use that name for JavaScript. */
export function isOwnJsCommand(text: string): boolean {
  return JS_COMMAND.test(text);
}

// Names and aliases of the command groups, which a subcommand follows.
const GROUPS = new Set(
  (
    'stream str st ms s consumer con obs c kv object obj counter ctr server srv sys system account a ' +
    'auth context ctx errors err error schema service micro bench audit'
  ).split(' ')
);
// Groups nested in other groups.
const SUBGROUPS = new Set('cluster raft r report rep request req check config watch operator user nkey keys js'.split(' '));

const NUMBER = /^[+-]?\d+(\.\d+)?(ns|us|µs|ms|s|m|h|d|w|y|B|[KMGT]i?B?|k)?$/;
const TEMPLATE = /\{=[^}]*\}|\{\{[^}]*\}\}/g;
const SUBJECT = /^[^\s.]+(\.[^\s.]+)*$/;
const SUBJECT_TOKEN = /^[\w$*>-]+$/; // a plausible token of a subject

/** A shell word and its position in the line; `text` has its quotes and escapes removed. */
export interface Word {
  from: number;
  to: number;
  text: string;
  quoted: boolean;
}

/** Split a line from `start` as a POSIX shell does; return the words, and the index of a comment or -1. */
export function splitWords(line: string, start = 0): { words: Word[]; comment: number } {
  const words: Word[] = [];
  let i = start;
  while (i < line.length) {
    if (/\s/.test(line[i])) {
      i++;
      continue;
    }
    if (line[i] === '#') {
      return { words, comment: i };
    }
    const from = i;
    let text = '';
    let quoted = false;
    let quote = '';
    for (; i < line.length; i++) {
      const c = line[i];
      if (quote) {
        if (c === quote) {
          quote = '';
        } else if (c === '\\' && quote === '"' && i + 1 < line.length && '$`"\\'.includes(line[i + 1])) {
          text += line[++i];
        } else {
          text += c;
        }
      } else if (c === "'" || c === '"') {
        quote = c;
        quoted = true;
      } else if (c === '\\' && i + 1 < line.length) {
        text += line[++i];
      } else if (/\s/.test(c)) {
        break;
      } else {
        text += c;
      }
    }
    words.push({ from, to: i, text, quoted });
  }
  return { words, comment: -1 };
}

/** Return whether a word looks like a subject: it is valid, and has several tokens or a wildcard. */
export function isSubject(text: string): boolean {
  if (!SUBJECT.test(text) || NUMBER.test(text) || text.length > 300 || !/[.*>]/.test(text)) {
    return false;
  }
  const tokens = text.split('.');
  const last = tokens.length - 1;
  return tokens.every((token, i) => SUBJECT_TOKEN.test(token) && (token.length === 1 || !/[*>]/.test(token)) && (token !== '>' || i === last));
}

/** Return the subject, wildcard and dot tokens of the subject between `from` and `to`. */
function tokenizeSubject(line: string, from: number, to: number): Token[] {
  const tokens: Token[] = [];
  let offset = from;
  for (const part of line.slice(from, to).split('.')) {
    tokens.push({ from: offset, to: offset + part.length, kind: part === '*' || part === '>' ? 'wildcard' : 'subject' });
    offset += part.length;
    if (offset < to) {
      tokens.push({ from: offset, to: offset + 1, kind: 'dot' });
      offset++;
    }
  }
  return tokens;
}

/** Return the tokens of the argument between `from` and `to`: a subject, templates, a string, a number, or none. */
function tokenizeValue(line: string, from: number, to: number): Token[] {
  const raw = line.slice(from, to);
  const templates = [...raw.matchAll(TEMPLATE)].map(({ index, 0: text }) => ({
    from: from + index,
    to: from + index + text.length,
    kind: 'template' as const
  }));
  const quote = raw.length > 1 && (raw[0] === "'" || raw[0] === '"') && raw[raw.length - 1] === raw[0] ? 1 : 0;
  const inner = raw.slice(quote, raw.length - quote);
  if (!templates.length && isSubject(inner)) {
    const subjectTokens = tokenizeSubject(line, from + quote, to - quote);
    return quote ? [{ from, to: from + 1, kind: 'string' }, ...subjectTokens, { from: to - 1, to, kind: 'string' }] : subjectTokens;
  }
  if (templates.length) {
    const tokens: Token[] = [];
    let offset = from;
    for (const template of templates) {
      if (quote && template.from > offset) {
        tokens.push({ from: offset, to: template.from, kind: 'string' });
      }
      tokens.push(template);
      offset = template.to;
    }
    return quote && offset < to ? [...tokens, { from: offset, to, kind: 'string' }] : tokens;
  }
  if (/['"]/.test(raw)) {
    return [{ from, to, kind: 'string' }];
  }
  return NUMBER.test(raw) ? [{ from, to, kind: 'number' }] : [];
}

/** Return the tokens of the command that begins at `start` in a line; `tree` is the name of its magic. */
export function tokenizeCommand(line: string, tree: MagicName, start = 0): Token[] {
  const split = splitWords(line, start);
  const tokens: Token[] = [];
  let verbs = 0; // command words so far
  let expectVerb = true; // whether a subcommand may follow
  let expectFlagValue = false; // after a flag that precedes the command
  for (const { from, to, text, quoted } of split.words) {
    if (!quoted && /^--?[A-Za-z]/.test(text)) {
      const equals = line.slice(from, to).indexOf('=');
      const end = equals < 0 ? to : from + equals;
      tokens.push({ from, to: end, kind: 'flag' });
      if (equals >= 0) {
        tokens.push({ from: end, to: end + 1, kind: 'punctuation' }, ...tokenizeValue(line, end + 1, to));
      }
      expectFlagValue = expectVerb && verbs === 0 && equals < 0;
    } else if (expectVerb && !quoted && !expectFlagValue && /^[a-z][\w-]*$/.test(text)) {
      tokens.push({ from, to, kind: 'verb' });
      if (tree === 'natslab' && text === 'proves') {
        return tokens; // free text follows
      }
      expectVerb = tree !== 'natslab' && (verbs === 0 ? GROUPS.has(text) : verbs === 1 && SUBGROUPS.has(text));
      verbs++;
    } else {
      expectVerb &&= expectFlagValue;
      expectFlagValue = false;
      tokens.push(...tokenizeValue(line, from, to));
    }
  }
  if (split.comment >= 0) {
    tokens.push({ from: split.comment, to: line.length, kind: 'comment' });
  }
  return tokens;
}

/** The magic at the start of a line. */
export interface Magic {
  tree: MagicName;
  cell: boolean; // true for %%
  from: number; // index of the percent signs
  start: number; // index after the magic's name
}

/** Return the %nats, %js or %natslab magic that a line starts with, possibly after an assignment; otherwise null. */
export function parseMagic(line: string): Magic | null {
  const match = MAGIC.exec(line);
  if (!match) {
    return null;
  }
  const from = match[1].length;
  return { tree: match[3] as MagicName, cell: match[2].length === 2, from, start: match[0].length };
}
