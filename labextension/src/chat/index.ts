// A chat as an anywidget module: the page itself is the NATS client.

import { h } from '../stage/dom';
import { followTheme } from '../stage/theme';
import { Connection, type Kernel } from './connection';
import { pub } from './protocol';

interface ChatModel extends Kernel {
  get(name: 'publishes' | 'subscribes'): string;
}

const LINES = 200;
const LETTERS = 2000;
const DIRECT = 'Connected by a WebSocket of its own.';
const RELAYED = 'Connected through the kernel: this browser cannot reach the server, or does not trust its certificate.';

function render({ model, el }: { model: ChatModel; el: HTMLElement }): () => void {
  const end = new AbortController();
  const [publishes, subscribes] = [model.get('publishes'), model.get('subscribes')];
  const status = h('p', { class: 'nl-soft', role: 'status' });
  const log = h('div', { class: 'nl-log', role: 'log', 'aria-label': 'Messages', tabindex: 0 });
  const field = h('input', { 'aria-label': `Publish to ${publishes}`, placeholder: `Publish to ${publishes}` });
  const button = h('button');
  const form = h('form', { class: 'nl-row', 'data-lm-suppress-shortcuts': 'true' }, field, button);
  const title = h('p', { class: 'nl-what' }, 'This browser', h('em', {}, `subscribes to ${subscribes}`));
  const card = h('div', { class: 'natslab nl-card nl-chat' }, title, status, log, form);
  el.append(card);
  followTheme(card, end.signal);

  const show = (text: string, connected: boolean): void => {
    status.textContent = text;
    field.disabled = !connected;
    button.textContent = connected ? 'Publish' : 'Connect';
  };
  const add = (subject: string, text: string): void => {
    log.append(h('p', {}, h('code', {}, subject), text.length > LETTERS ? `${text.slice(0, LETTERS)}…` : text));
    if (log.childElementCount > LINES) {
      log.firstElementChild?.remove();
    }
    requestAnimationFrame(() => (log.scrollTop = log.scrollHeight));
  };
  const connect = (): Connection => {
    show('Connecting…', false);
    return new Connection(model, subscribes, {
      subscribed: direct => show(direct ? DIRECT : RELAYED, true),
      message: add,
      error: text => add('-ERR', text),
      closed: why => show(why || 'The server has closed the connection.', false)
    });
  };

  let connection = connect();
  field.addEventListener('keydown', event => event.stopPropagation()); // a notebook has keys of its own
  form.addEventListener('submit', event => {
    event.preventDefault();
    if (field.disabled) {
      connection.close();
      connection = connect();
    } else if (field.value) {
      connection.write(pub(publishes, field.value));
      field.value = '';
    }
  });
  const leave = (): void => {
    end.abort();
    card.remove();
    connection.close();
  };
  window.addEventListener('pagehide', () => connection.close(), { signal: end.signal });
  return leave;
}

export default { render };
