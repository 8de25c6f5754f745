// A card as an anywidget module: it shows HTML from the kernel, and sends back button clicks and key presses.

import { answerProbes, type ProbedModel } from '../stage/presence';
import { followTheme } from '../stage/theme';

/** The part of an anywidget model that a card uses. */
interface CardModel {
  /** Return the card's HTML. */
  get(name: 'html'): string;
  /** Add a listener for a change of the HTML or of the connection. */
  on(name: 'change:html' | 'comm_live_update', listener: () => void): void;
  /** Remove a listener. */
  off(name: string, listener: () => void): void;
  /** Send the kernel an answer (`say`) or a command (`line`). */
  send(message: Record<string, string>): void;
}

const MULTI_DIGIT_MS = 600; // two digits typed within this time form one number

/** Return the JupyterLab or Notebook 7 cell after the one that contains the card, or null. */
const nextCell = (card: Element): HTMLElement | null => {
  const cell = card.closest('.jp-Cell')?.nextElementSibling;
  return cell instanceof HTMLElement && cell.classList.contains('jp-Cell') ? cell : null;
};

/** Show the card inside `el`, forward its input to the kernel, and return a function that removes it. */
function render({ model, el }: { model: CardModel & ProbedModel; el: HTMLElement }): () => void {
  const lifetime = new AbortController();
  const card = document.createElement('div');
  card.className = 'natslab nl-card';
  card.tabIndex = 0;
  card.setAttribute('role', 'group');
  card.setAttribute('aria-live', 'polite');
  el.append(card);
  followTheme(card, lifetime.signal);

  /** Replace the card's HTML and re-enable it, keeping the focus on the equivalent control. */
  const update = (): void => {
    const focused = card.contains(document.activeElement) ? (document.activeElement as HTMLElement).dataset : null;
    card.innerHTML = model.get('html');
    card.inert = false;
    card.classList.remove('nl-ended');
    if (focused) {
      const refocus = [...card.querySelectorAll<HTMLElement>('[data-say], [data-line]')].find(
        ({ dataset }) => dataset.say === focused.say && dataset.line === focused.line
      );
      (refocus ?? card).focus({ preventScroll: true });
    }
  };

  /** Send the kernel a button's command (`data-line`) or answer (`data-say`). */
  const sendChoice = (button: HTMLElement): void => {
    const { say, line } = button.dataset;
    if (line !== undefined) {
      model.send({ line });
    } else if (say !== undefined) {
      model.send({ say });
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
        model.send({ say: target.value });
        nextCell(card)?.focus({ preventScroll: true });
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
    if (cell && !card.inert && (event.target === cell || event.target === nextCell(card))) {
      handleKey(event);
    }
  };

  card.addEventListener('click', event => {
    const button = (event.target as Element).closest<HTMLElement>('button[data-say], button[data-line]');
    if (button) {
      sendChoice(button);
      if (button.dataset.key && event.detail > 0) {
        nextCell(card)?.focus({ preventScroll: true }); // the click made this cell the one that runs next
      }
    }
  });
  card.addEventListener('change', event => {
    const field = event.target as HTMLElement;
    if (field instanceof HTMLInputElement) {
      model.send({ say: field.value });
    }
  });
  card.addEventListener('keydown', handleKey);
  window.addEventListener('keydown', handleCellKey, { capture: true, signal: lifetime.signal });
  /** Make the card inert and mark it as ended, because its connection has changed. */
  const disable = (): void => {
    card.inert = true;
    card.classList.add('nl-ended');
  };
  model.on('comm_live_update', disable);
  model.on('change:html', update);
  answerProbes(model, lifetime.signal);
  model.send({ op: 'alive' }); // the kernel may have held back updates while this page was closed
  update();
  const sizeObserver = new ResizeObserver(() => {
    sizeObserver.disconnect();
    card.dispatchEvent(new Event('natslab:card', { bubbles: true }));
  });
  sizeObserver.observe(card);
  return () => {
    sizeObserver.disconnect();
    model.off('change:html', update);
    model.off('comm_live_update', disable);
    lifetime.abort();
    card.remove();
  };
}

export default { render };
