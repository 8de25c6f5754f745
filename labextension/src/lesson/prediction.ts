// A prediction's card, drawn from its cell's source so that it needs no kernel. The guess is kept in the cell's
// metadata, which Jupyter sends to the kernel whenever the cell runs.

import type { Cell } from '@jupyterlab/cells';
import type { TranslationBundle } from '@jupyterlab/translation';
import { createCard, GUESS_EVENT, keepFocus } from '../card/controls';
import { h } from '../stage/dom';
import { applyChoice, parseQuestion, type Question } from './question';

const METADATA_KEY = 'natslab-prediction'; // see natslab/course/lessons/editions.py
// An asterisk after a letter, digit or dot starts nothing: it belongs to a subject or to arithmetic.
const INLINE_MARKUP = /`([^`]+)`|(?<![\w.*])(\*\*?)(?![\s.])((?:`[^`]+`|[^*`])+)(?<!\s)\2/g;

/** Return text as nodes, with only Markdown's code, emphasis and bold converted. */
export function renderInline(text: string): (Node | string)[] {
  const nodes: (Node | string)[] = [];
  let end = 0;
  for (const match of text.matchAll(INLINE_MARKUP)) {
    const [whole, code, stars, inner] = match;
    nodes.push(text.slice(end, match.index), code ? h('code', {}, code) : h(stars === '*' ? 'em' : 'strong', {}, ...renderInline(inner)));
    end = match.index + whole.length;
  }
  return [...nodes, text.slice(end)];
}

/** The card of one `predict` cell. It is hidden while the cell holds no valid question. */
export class Prediction {
  readonly node: HTMLElement;
  private question: Question | null = null;

  /** `onChoice` is called after the learner has changed the guess. */
  constructor(
    private cell: Cell,
    private trans: TranslationBundle,
    private onChoice: () => void
  ) {
    const lifetime = new AbortController();
    cell.disposed.connect(() => lifetime.abort());
    this.node = createCard(({ say }) => this.choose(say), lifetime.signal);
    this.node.classList.add('natslab-prediction');
  }

  /** The chosen options, or the typed number. */
  get guess(): string[] {
    const { guess } = this.stored;
    return Array.isArray(guess) ? guess.map(String) : [];
  }

  /** Whether the result has been shown, after which the guess cannot change. */
  get isJudged(): boolean {
    return this.stored.judged === true;
  }

  /** Lock the guess, because the result has been shown. */
  lock(): void {
    this.store(this.guess, true);
  }

  /** If the result has been shown, discard the guess and ask again. */
  reopen(): void {
    if (this.isJudged) {
      this.store([], false);
    }
  }

  /** Send the guess through the kernel's card in the cell's output. Return false if there is none: the cell has to run. */
  sendGuess(): boolean {
    const liveCard = this.cell.node.querySelector('.jp-OutputArea .nl-card:not([inert])');
    if (this.question) {
      liveCard?.dispatchEvent(new CustomEvent(GUESS_EVENT, { detail: this.guess }));
    }
    return !!liveCard;
  }

  /** Read the question from a `predict` cell's source, and redraw the card. */
  setSource(source: string): void {
    const question = parseQuestion(source);
    this.node.hidden = this.node.inert = !question;
    if (JSON.stringify(question) !== JSON.stringify(this.question)) {
      this.question = question;
      this.draw();
    }
  }

  private get stored(): { guess?: unknown; judged?: unknown } {
    return this.cell.model.getMetadata(METADATA_KEY) ?? {};
  }

  private store(guess: string[], judged: boolean): void {
    this.cell.model.setMetadata(METADATA_KEY, { guess, judged });
    // Later, because a number field reports its change while it loses the focus, and must not be removed then.
    setTimeout(() => this.draw());
  }

  private choose(choice: string): void {
    if (this.question && !this.isJudged) {
      this.store(applyChoice(this.question, this.guess, choice), false);
      this.onChoice();
    }
  }

  private draw(): void {
    const { question, trans, node } = this;
    if (!question) {
      return;
    }
    const prompts = {
      one: trans.__('Guess:'),
      several: trans.__('Guess all that apply:'),
      order: trans.__('Guess the order:'),
      number: trans.__('Guess a number:')
    };
    keepFocus(node, () =>
      node.replaceChildren(
        h('p', { class: 'nl-main' }, ...renderInline(`${question.setting} `), h('strong', {}, ...renderInline(question.question))),
        h('ul', { class: 'nl-options' }, h('li', { class: 'nl-soft' }, prompts[question.kind]), ...this.renderControls(question).map(control => h('li', {}, control)))
      )
    );
  }

  /** Return a button for each option, or the number field. */
  private renderControls({ kind, question, options }: Question): HTMLElement[] {
    const { guess, isJudged: disabled } = this;
    if (kind === 'number') {
      return [h('input', { 'data-say': '', inputmode: 'decimal', value: guess.join(''), 'aria-label': question, disabled })];
    }
    const allNumeric = options.every(option => /^\d+$/.test(option)); // a number is its own shortcut key
    return options.map((option, i) => {
      const rank = guess.indexOf(option) + 1;
      const badge = kind === 'order' && rank ? `${rank}.` : allNumeric || disabled ? '' : String(i + 1);
      const attributes = { 'data-say': option, 'data-key': allNumeric ? option : i + 1, 'aria-pressed': String(rank > 0), disabled };
      return h('button', attributes, ...renderInline(option), badge && h('kbd', {}, badge));
    });
  }
}
