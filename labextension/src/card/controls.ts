// The element of a card, with its handling of clicks and keys.

import { h, stopRepeatedClick } from '../stage/dom';
import { followTheme } from '../stage/theme';

/** Dispatched on a kernel's prediction card to replace its guess; `detail` is the list of choices. */
export const GUESS_EVENT = 'natslab:guess';
/** Selects the card that the workbench draws from a `predict` cell's source. */
export const LESSON_CARD = '.natslab-prediction:not([hidden])';

const MULTI_DIGIT_MS = 600; // two digits typed within this time form one number

/** Return the JupyterLab or Notebook 7 cell after the one that contains the card, or null. */
const nextCell = (card: Element): HTMLElement | null => {
  const cell = card.closest('.jp-Cell')?.nextElementSibling;
  return cell instanceof HTMLElement && cell.classList.contains('jp-Cell') ? cell : null;
};

/** Make the cell after the card's the active one. */
const selectNextCell = (card: Element): void => nextCell(card)?.focus({ preventScroll: true });

/** Call `redraw`, which replaces the card's content, and keep the focus on the equivalent control. */
export function keepFocus(card: HTMLElement, redraw: () => void): void {
  const focused = card.contains(document.activeElement) ? (document.activeElement as HTMLElement).dataset : null;
  redraw();
  if (focused) {
    const refocus = [...card.querySelectorAll<HTMLElement>('[data-say], [data-line]')].find(
      ({ dataset }) => dataset.say === focused.say && dataset.line === focused.line
    );
    (refocus ?? card).focus({ preventScroll: true });
  }
}

/** Return an empty card that passes each answer (`say`) or command (`line`) to `send`, until `signal` aborts. */
export function createCard(send: (message: Record<string, string>) => void, signal: AbortSignal): HTMLElement {
  const card = h('div', { class: 'natslab nl-card', tabindex: 0, role: 'group', 'aria-live': 'polite' });
  followTheme(card, signal);

  /** Send a button's command (`data-line`) or answer (`data-say`). */
  const sendChoice = (button: HTMLElement): void => {
    const { say, line } = button.dataset;
    if (line !== undefined) {
      send({ line });
    } else if (say !== undefined) {
      send({ say });
    }
  };

  let typed = '';
  let typedAt = 0;
  /** Submit the input field on Enter, press the button whose shortcut was typed, or direct a digit to the field. */
  const handleKey = (event: KeyboardEvent): void => {
    const target = event.target as HTMLElement;
    if (target instanceof HTMLInputElement) {
      event.stopPropagation();
      if (event.key === 'Enter') {
        send({ say: target.value });
        selectNextCell(card);
      }
      return;
    }
    const keyName = event.key === 'Escape' ? 'esc' : event.key;
    if (event.ctrlKey || event.metaKey || event.altKey || (event.key.length !== 1 && keyName === event.key)) {
      return;
    }
    typed = event.timeStamp - typedAt < MULTI_DIGIT_MS ? typed + keyName : keyName;
    typedAt = event.timeStamp;
    const findButton = (key: string): HTMLElement | null =>
      card.querySelector<HTMLElement>(`[data-key="${CSS.escape(key.toLowerCase())}"]:not(:disabled)`);
    const button = findButton(typed) ?? findButton(keyName);
    const field = card.querySelector<HTMLInputElement>('input[data-say]:not(:disabled)');
    if (button) {
      event.preventDefault();
      event.stopPropagation(); // keep the notebook's shortcuts from firing
      sendChoice(button);
    } else if (field && /\d/.test(event.key)) {
      event.stopPropagation();
      field.focus(); // the browser then types the digit there
      if (!event.isTrusted) {
        field.value += event.key; // except a replayed digit: see early-digits.ts
      }
    }
  };
  /** Handle keys typed on the card's cell or the next one, where a digit would turn the cell into a heading. */
  const handleCellKey = (event: KeyboardEvent): void => {
    const cell = card.closest('.jp-Cell');
    if (!cell || card.inert || (event.target !== cell && event.target !== nextCell(card))) {
      return;
    }
    // A lesson's own card takes the keys, rather than the kernel's hidden copy or the card above.
    const owner = (event.target as Element).querySelector(LESSON_CARD) ?? cell.querySelector(LESSON_CARD);
    if (!owner || owner === card) {
      handleKey(event);
    }
    if (owner === card && /^\d$/.test(event.key) && !event.ctrlKey && !event.metaKey && !event.altKey) {
      event.stopPropagation(); // even if it is no option's key
      if (event.defaultPrevented) {
        selectNextCell(card);
      }
    }
  };

  card.addEventListener('click', stopRepeatedClick, { capture: true });
  card.addEventListener('click', event => {
    const button = (event.target as Element).closest<HTMLElement>('button[data-say], button[data-line]');
    if (button) {
      sendChoice(button);
      if (button.dataset.key && event.detail > 0) {
        selectNextCell(card); // the click made this cell the one that runs next
      }
    }
  });
  card.addEventListener('change', event => {
    const field = event.target as HTMLElement;
    if (field instanceof HTMLInputElement) {
      send({ say: field.value });
    }
  });
  card.addEventListener('keydown', handleKey);
  window.addEventListener('keydown', handleCellKey, { capture: true, signal });
  return card;
}
