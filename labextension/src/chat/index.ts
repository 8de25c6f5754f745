// A chat as an anywidget module, in which the browser itself is the NATS client.

import { recoverFromSlowLoad } from '../slow-load';
import { h } from '../stage/dom';
import { answerProbes, type ProbedModel } from '../stage/presence';
import { followTheme } from '../stage/theme';
import { Connection, type KernelChannel } from './connection';
import { formatPub } from './protocol';

interface ChatModel extends KernelChannel {
  /** Return the subject that the chat publishes or subscribes to. */
  get(name: 'publishes' | 'subscribes'): string;
}

const MAX_MESSAGES = 200;
const MAX_MESSAGE_LENGTH = 2000;
const DIRECT_STATUS = 'Connected directly over WebSocket.';
const RELAYED_STATUS = 'Connected through the kernel, because this browser cannot reach the server or does not trust its certificate.';

/** Show the chat inside `el`, connect to the server, and return a function that disconnects and removes it. */
function render({ model, el }: { model: ChatModel & ProbedModel; el: HTMLElement }): () => void {
  const lifetime = new AbortController();
  const [publishes, subscribes] = [model.get('publishes'), model.get('subscribes')];
  const status = h('p', { class: 'nl-soft', role: 'status' });
  const log = h('div', { class: 'nl-log', role: 'log', 'aria-label': 'Messages', tabindex: 0 });
  const field = h('input', { 'aria-label': `Publish to ${publishes}`, placeholder: `Publish to ${publishes}` });
  const button = h('button');
  const form = h('form', { class: 'nl-row', 'data-lm-suppress-shortcuts': 'true' }, field, button);
  const title = h('p', { class: 'nl-what' }, 'This browser', h('em', {}, `subscribes to ${subscribes}`));
  const card = h('div', { class: 'natslab nl-card nl-chat' }, title, status, log, form);
  el.append(card);
  followTheme(card, lifetime.signal);
  answerProbes(model, lifetime.signal);

  /** Show a status text, and switch the form between publishing and connecting. */
  const setStatus = (text: string, connected: boolean): void => {
    status.textContent = text;
    field.disabled = !connected;
    button.textContent = connected ? 'Publish' : 'Connect';
  };
  /** Append a message to the log, truncating long text and dropping the oldest entry if the log is full. */
  const appendMessage = (subject: string, text: string): void => {
    log.append(h('p', {}, h('code', {}, subject), text.length > MAX_MESSAGE_LENGTH ? `${text.slice(0, MAX_MESSAGE_LENGTH)}…` : text));
    if (log.childElementCount > MAX_MESSAGES) {
      log.firstElementChild?.remove();
    }
    requestAnimationFrame(() => (log.scrollTop = log.scrollHeight));
  };
  /** Start and return a new connection that reports to this chat. */
  const connect = (): Connection => {
    setStatus('Connecting…', false);
    return new Connection(model, subscribes, {
      onSubscribed: direct => setStatus(direct ? DIRECT_STATUS : RELAYED_STATUS, true),
      onMessage: appendMessage,
      onError: text => appendMessage('-ERR', text),
      onClosed: reason => setStatus(reason || 'The server has closed the connection.', false)
    });
  };

  let connection = connect();
  field.addEventListener('keydown', event => event.stopPropagation()); // keep the notebook's shortcuts from firing
  form.addEventListener('submit', event => {
    event.preventDefault();
    if (field.disabled) {
      connection.close();
      connection = connect();
    } else if (field.value) {
      connection.write(formatPub(publishes, field.value));
      field.value = '';
    }
  });
  /** Remove the chat and close its connection. */
  const dispose = (): void => {
    lifetime.abort();
    card.remove();
    connection.close();
  };
  window.addEventListener('pagehide', () => connection.close(), { signal: lifetime.signal });
  return dispose;
}

export default { initialize: recoverFromSlowLoad, render };
