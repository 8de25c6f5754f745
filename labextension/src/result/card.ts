// The one card below an experiment: its outcome and reason, Replay, the what-if questions, and the way back.

import type { IRenderMime } from '@jupyterlab/rendermime-interfaces';
import type { TranslationBundle } from '@jupyterlab/translation';
import { sanitizeCard } from '../card/saved';
import { renderInline } from '../lesson/prediction';
import type { PictureInfo } from '../pane/picture-info';
import { h, setText, stopRepeatedClick } from '../stage/dom';
import { followTheme } from '../stage/theme';
import type { Result } from './outputs';

export interface CardState {
  result: Result;
  isRunning: boolean;
  questions: HTMLElement[]; // the what-if controls
  canRestore: boolean;
  savedEdits: number;
  showsMachinery: boolean;
}

export interface CardActions {
  replay(picture: PictureInfo): void;
  restore(): void;
  bringBack(): void;
  toggleMachinery(): void;
}

/** Keep JupyterLab from taking the keys that operate a control, and from moving the selection on a click. */
function ownEvents(node: HTMLElement): void {
  node.addEventListener('keydown', event => {
    const isTyping = event.target instanceof HTMLInputElement && event.key !== 'Escape';
    if ((isTyping || [' ', 'Enter'].includes(event.key)) && !(event.key === 'Enter' && event.shiftKey)) {
      event.stopPropagation();
    }
  });
  node.addEventListener('mousedown', event => {
    if ((event.target as Element).closest('button')) {
      event.preventDefault();
      event.stopPropagation();
    }
  });
}

function createButton(label: string, classes: string, onClick: () => void): HTMLButtonElement {
  const button = h('button', { type: 'button', class: classes }, label);
  button.addEventListener('click', stopRepeatedClick, { capture: true });
  button.addEventListener('click', onClick);
  return button;
}

/** Return the content of a kernel's card without the question, and with the verdict on a guess before its reason. */
function extractContent(html: string, sanitizer: IRenderMime.ISanitizer): Element[] {
  const card = h('div');
  card.innerHTML = sanitizeCard(html, sanitizer);
  card.querySelectorAll('.nl-what, .nl-soft, .nl-options, .nl-row, .nl-right + .nl-guess').forEach(el => el.remove());
  card.querySelectorAll('.nl-main:has(.nl-outcome)').forEach(main => {
    const reason = main.nextElementSibling?.matches('p:not([class])') ? main.nextElementSibling : h('p');
    reason.prepend(...[...main.querySelectorAll('.nl-outcome, .nl-guess')].flatMap(verdict => [verdict, ' ']));
    main.after(reason);
  });
  return [...card.children];
}

/** Draws a `CardState`. It is no output, so it is never saved. */
export class ResultCard {
  readonly node = h('div', { class: 'natslab nl-card natslab-result-card', role: 'group' });
  private body = h('div', { class: 'natslab-outcome', 'aria-live': 'polite' });
  private questions = h('div', { class: 'natslab-what-if' });
  private footer = h('div', { class: 'natslab-result-footer' });
  private buttons: Record<'restore' | 'bringBack' | 'tested', HTMLButtonElement>;
  private drawn = '';
  private lifetime = new AbortController();

  constructor(
    private actions: CardActions,
    private sanitizer: IRenderMime.ISanitizer,
    private trans: TranslationBundle
  ) {
    this.buttons = {
      restore: createButton(trans.__('Restore the original'), 'natslab-link', () => actions.restore()),
      bringBack: createButton('', 'natslab-link', () => actions.bringBack()),
      tested: createButton(trans.__('\u2713 tested'), 'natslab-tested', () => actions.toggleMachinery())
    };
    this.footer.append(this.questions, h('div', { class: 'natslab-result-status' }, ...Object.values(this.buttons)));
    this.node.append(this.body, this.footer);
    this.node.setAttribute('aria-label', trans.__('Result'));
    ownEvents(this.node);
    followTheme(this.node, this.lifetime.signal);
  }

  dispose(): void {
    this.lifetime.abort();
    this.node.remove();
  }

  update(state: CardState): void {
    const { node, body } = this;
    const { result, isRunning } = state;
    const focused = node.contains(document.activeElement) ? document.activeElement : null;
    const content = JSON.stringify(isRunning ? result.notes : result);
    if (content !== this.drawn) {
      this.drawn = content;
      body.style.minHeight = isRunning ? `${body.offsetHeight}px` : ''; // so that the buttons stay under the pointer
      body.replaceChildren(
        ...(isRunning ? [h('p', { class: 'nl-soft' }, this.trans.__('Running\u2026'))] : this.renderOutcome(result)),
        ...result.notes.map(note => h('small', { class: 'natslab-note' }, ...renderInline(note)))
      );
    }
    this.updateFooter(state);
    node.classList.toggle('natslab-edited', result.isChanged);
    node.classList.toggle('natslab-bare', !body.querySelector(':scope > :not(small)') && !state.questions.length);
    node.setAttribute('aria-busy', String(isRunning));
    if (focused && (!focused.isConnected || focused.closest('[hidden]'))) {
      const next = Object.values(this.buttons).find(button => !button.hidden) ?? node.parentElement;
      next?.focus({ preventScroll: true });
    }
  }

  /** Return the outcome and its reason, each from the most specific source that has one. */
  private renderOutcome({ html, pictures, claims, verdict, failures, isChanged }: Result): Element[] {
    const { trans } = this;
    const content = extractContent(html, this.sanitizer);
    const sentences = (verdict ? [verdict] : claims).map(claim => h('p', {}, ...renderInline(claim)));
    if (!content[0]?.matches('.nl-main')) {
      // The pane already shows the picture's headline.
      const headline = sentences.shift() ?? (pictures.length ? h('p', {}, pictures[0].headline) : undefined);
      headline?.classList.add('nl-main');
      content.unshift(...(headline ? [headline] : []));
    }
    content.push(...(content.length === 1 ? sentences : []));
    content.push(...failures.map(text => h('p', {}, h('small', {}, trans.__("The lesson's test failed: %1", text)))));
    if (content.some(element => element.matches('.nl-unscored'))) {
      content.push(h('button', { type: 'button', class: 'nl-reset' }, trans.__('Reset this experiment')));
    }
    if (isChanged) {
      content.push(h('small', {}, trans.__("This is your version. The lesson's text is about the original.")));
    }
    const replays = pictures.map(picture => {
      const label = pictures.length > 1 ? trans.__('\u21bb Replay: %1', picture.title) : trans.__('\u21bb Replay');
      return createButton(label, 'natslab-replay', () => this.actions.replay(picture));
    });
    return [...replays, ...content];
  }

  private updateFooter({ result, questions, canRestore, savedEdits, showsMachinery }: CardState): void {
    const { trans } = this;
    const { restore, bringBack, tested } = this.buttons;
    const shown = [...this.questions.children].slice(1);
    if (shown.length !== questions.length || shown.some((control, i) => control !== questions[i])) {
      this.questions.replaceChildren(h('strong', {}, trans.__('What if\u2026')), ...questions);
    }
    this.questions.hidden = !questions.length;
    restore.hidden = !canRestore;
    bringBack.hidden = !savedEdits;
    setText(bringBack, trans._n('Bring back my edit', 'Bring back my edit (%1 saved)', savedEdits));
    tested.hidden = !result.isTested || canRestore;
    tested.title = [...result.claims, trans.__("Click to show or hide the lesson's tests.")].join('\n');
    tested.setAttribute('aria-pressed', String(showsMachinery));
    this.footer.hidden = [this.questions, restore, bringBack, tested].every(({ hidden }) => hidden);
  }
}
