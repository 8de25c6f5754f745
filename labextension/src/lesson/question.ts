// Reads a prediction from its cell's source, without a kernel. The rules are those of natslab/course/lessons/bets.py.

export interface Question {
  kind: 'one' | 'several' | 'order' | 'number';
  /** The text before the last sentence. */
  setting: string;
  /** The last sentence. */
  question: string;
  options: string[];
}

const OPTION = /^(?:([-*] \[ ?\])|([-*])|\d+[.)])\s+(.+)$/;

/** Return the question of a `predict` cell; null if it is malformed, which the kernel explains when the cell runs. */
export function parseQuestion(source: string): Question | null {
  const lines = source.split('\n').map(line => line.trim()).filter(Boolean).slice(1);
  const matches = lines.map(line => OPTION.exec(line)).filter(match => match !== null);
  const text = lines.slice(0, lines.length - matches.length);
  const options = matches.map(match => match[3]);
  const kinds = new Set(matches.map(([, tick, dash]): Question['kind'] => (tick ? 'several' : dash ? 'one' : 'order')));
  if (!text.length || text.some(line => OPTION.test(line)) || kinds.size > 1 || options.length === 1 || new Set(options).size < options.length) {
    return null;
  }
  const sentences = text.join(' ').split(/(?<=[.?!:])\s+/);
  return { kind: [...kinds][0] ?? 'number', question: sentences.pop() ?? '', setting: sentences.join(' '), options };
}

/** Return the guess after the learner has typed a number, or pressed an option, which toggles it. */
export function applyChoice({ kind }: Question, guess: string[], choice: string): string[] {
  if (kind === 'number') {
    return choice ? [choice] : [];
  }
  if (guess.includes(choice)) {
    return guess.filter(option => option !== choice);
  }
  return kind === 'one' ? [choice] : [...guess, choice];
}
