// The field in which commands are typed, with its history and completion.

import { h, setAttr, uniqueId } from '../stage/dom';
import { createButton } from './elements';
import type { Reply, Request } from './wire';

type Candidate = [word: string, description: string];

const MAX_SHOWN = 40; // candidates

/** Return a line whose last word is replaced by `word`, which is quoted if necessary. */
export function replaceLastWord(line: string, word: string, isComplete: boolean): string {
  const words = [...line.matchAll(/(?:'[^']*'?|"[^"]*"?|\\.?|[^\s'"\\])+/g)];
  const last = words.at(-1);
  const start = last && last.index + last[0].length === line.length ? last.index : line.length;
  const isPlain = /^[\w@%+=:,./-]*$/.test(word);
  const quoted = isPlain ? word : `'${word.replace(/'/g, "'\\''")}${isComplete ? "'" : ''}`;
  return line.slice(0, start) + quoted + (isComplete ? ' ' : '');
}

/** Return the longest text with which all of the words begin. */
export function findCommonStart([first = '', ...others]: string[]): string {
  let length = 0;
  while (length < first.length && others.every(word => word[length] === first[length])) {
    length++;
  }
  return first.slice(0, length);
}

export class CommandLine {
  readonly el: HTMLElement;

  private list = h('ul', { role: 'listbox', id: uniqueId(), 'aria-label': 'Completions', hidden: true });
  private field = h('input', {
    type: 'text',
    role: 'combobox',
    placeholder: 'a nats command, or help',
    spellcheck: 'false',
    autocomplete: 'off',
    autocapitalize: 'off',
    enterkeyhint: 'go',
    'aria-label': 'Command line',
    'aria-controls': this.list.id,
    'aria-expanded': 'false'
  });
  private runButton = createButton('Run', 'pg-button pg-strong', () => this.run());
  private history: string[] = [];
  private stepsBack = 0; // in the history; 0 is the draft
  private draft = '';
  private candidates: Candidate[] = [];
  private chosen = -1;
  private completed = ''; // the text that Tab has last tried to complete

  /** `interrupt` stops the latest running command, and returns whether there was one. */
  constructor(
    private request: (request: Request) => Promise<Reply>,
    private interrupt: () => boolean
  ) {
    const { field } = this;
    this.el = h('div', { class: 'pg-prompt' }, field, this.list, this.runButton);
    this.setText('');
    field.addEventListener('input', () => this.setText(field.value));
    field.addEventListener('blur', () => this.showCandidates([]));
    field.addEventListener('keydown', event => {
      if (!event.isComposing && this.handleKey(event)) {
        event.preventDefault();
        event.stopPropagation();
      }
    });
    field.addEventListener('paste', event => {
      const text = event.clipboardData?.getData('text/plain') ?? '';
      if (/\\\r?\n/.test(text)) {
        event.preventDefault(); // the field would keep the backslashes that continue a line
        field.setRangeText(text.replace(/\\\r?\n\s*/g, ''), field.selectionStart ?? 0, field.selectionEnd ?? 0, 'end');
        this.setText(field.value);
      }
    });
    this.list.addEventListener('mousedown', event => event.preventDefault()); // the field keeps the focus
  }

  setHistory(history: string[]): void {
    this.history = history;
  }

  /** Put a command into the field, for the user to edit and run. */
  fill(command: string): void {
    this.setText(command);
    this.field.focus();
  }

  private setText(text: string): void {
    if (this.field.value !== text) {
      this.field.value = text;
    }
    this.runButton.hidden = !text.trim();
    this.completed = '';
    this.showCandidates([]);
  }

  /** Act on a key, and return whether it is used up. */
  private handleKey({ key, ctrlKey, shiftKey }: KeyboardEvent): boolean {
    const { field, candidates } = this;
    const step = { ArrowUp: -1, ArrowDown: 1 }[key];
    if (key === 'Enter' || (key === 'Tab' && this.chosen >= 0)) {
      if (this.chosen >= 0) {
        this.accept(this.chosen);
      } else {
        this.run();
      }
    } else if (key === 'Tab' && !shiftKey && field.value.trim() && field.value !== this.completed) {
      void this.complete(); // a second Tab moves on, so that the keyboard is not trapped
    } else if (step && candidates.length) {
      this.showCandidates(
        candidates,
        (Math.max(this.chosen, step > 0 ? -1 : 0) + step + candidates.length) % candidates.length
      );
    } else if (step) {
      this.draft = this.stepsBack ? this.draft : field.value;
      this.stepsBack = Math.max(0, Math.min(this.history.length, this.stepsBack - step));
      this.setText(this.stepsBack ? this.history[this.history.length - this.stepsBack] : this.draft);
    } else if (key === 'Escape' && candidates.length) {
      this.showCandidates([]);
    } else {
      return key === 'c' && ctrlKey && field.selectionStart === field.selectionEnd && this.interrupt();
    }
    return true;
  }

  private run(): void {
    const line = this.field.value;
    if (line.trim()) {
      this.stepsBack = 0;
      this.fill('');
      setAttr(this.el, 'aria-busy', 'true');
      void this.request({ action: 'command', line }).then(({ error }) => {
        setAttr(this.el, 'aria-busy', '');
        if (error && !this.field.value) {
          this.setText(line); // it has not reached the history
        }
      });
    }
  }

  private async complete(): Promise<void> {
    const line = (this.completed = this.field.value);
    const candidates = ((await this.request({ action: 'complete', line })).result ?? []) as Candidate[];
    if (this.field.value !== line || !candidates.length) {
      return;
    }
    const start = findCommonStart(candidates.map(([word]) => word));
    this.setText(start ? replaceLastWord(line, start, candidates.length === 1) : line);
    if (candidates.length > 1) {
      this.completed = this.field.value;
      this.showCandidates(candidates.slice(0, MAX_SHOWN));
    }
  }

  private accept(index: number): void {
    this.setText(replaceLastWord(this.field.value, this.candidates[index][0], true));
  }

  private showCandidates(candidates: Candidate[], chosen = -1): void {
    [this.candidates, this.chosen] = [candidates, chosen];
    const options = candidates.map(([word, description], i) => {
      const attrs = { role: 'option', id: uniqueId(), 'aria-selected': String(i === chosen) };
      const option = h('li', attrs, h('b', {}, word), h('span', {}, description));
      option.addEventListener('click', () => this.accept(i));
      return option;
    });
    this.list.replaceChildren(...options);
    this.list.hidden = !options.length;
    setAttr(this.field, 'aria-expanded', String(options.length > 0));
    setAttr(this.field, 'aria-activedescendant', chosen >= 0 ? options[chosen].id : '');
    if (chosen >= 0) {
      options[chosen].scrollIntoView({ block: 'nearest' });
    }
  }
}
