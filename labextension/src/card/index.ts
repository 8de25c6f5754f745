// A card as an anywidget module: it shows HTML from the kernel, and sends back button clicks and key presses.

import { recoverFromSlowLoad } from '../slow-load';
import { answerProbes, type ProbedModel } from '../stage/presence';
import { createCard, GUESS_EVENT, keepFocus } from './controls';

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

/** Show the card inside `el`, forward its input to the kernel, and return a function that removes it. */
function render({ model, el }: { model: CardModel & ProbedModel; el: HTMLElement }): () => void {
  const lifetime = new AbortController();
  const card = createCard(message => model.send(message), lifetime.signal);
  el.append(card);
  card.addEventListener(GUESS_EVENT, event => model.send({ say: ['\tguess', ...(event as CustomEvent<string[]>).detail].join('\n') }));

  let isPressed = false;
  let isStale = false;
  /** Replace the card's HTML and re-enable it. */
  const update = (): void => {
    isStale = isPressed;
    if (!isPressed) {
      keepFocus(card, () => {
        card.innerHTML = model.get('html');
        card.inert = false;
        card.classList.remove('nl-ended');
      });
    }
  };
  // Replacing a button between press and release would lose the click.
  const release = (): void => {
    isPressed = false;
    setTimeout(() => isStale && update());
  };
  card.addEventListener('pointerdown', ({ button }) => (isPressed = button === 0));
  window.addEventListener('pointerup', release, { capture: true, signal: lifetime.signal });
  window.addEventListener('pointercancel', release, { capture: true, signal: lifetime.signal });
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

export default { initialize: recoverFromSlowLoad, render };
