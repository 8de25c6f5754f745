// The page's side of the protocol: renews its lease, matches replies to requests, and notices a silent kernel.

import { uniqueId } from '../stage/dom';
import type { ConsoleUpdate, FromPlayground, PlaygroundModel, Reply, Request, ToPlayground, Update } from './wire';

const RENEWAL_MS = 5000;
const REPLY_TIMEOUT_MS = 60_000;
const UNANSWERED = 'The kernel did not confirm that. Try it again.';

export type Interruption = 'unattended' | 'silent' | 'stopped';

export class Connection {
  onUpdate: (update: Update) => void = () => undefined;
  onConsole: (update: ConsoleUpdate) => void = () => undefined;
  /** Called when the updates end; the next update ends the interruption. */
  onInterruption: (reason: Interruption) => void = () => undefined;

  private id = uniqueId();
  private timer = 0; // renews the lease; 0 while nobody attends
  private isAnswered = true;
  private isStopped = false;
  private pending = new Map<string, (reply: Reply) => void>();

  constructor(
    private model: PlaygroundModel,
    signal: AbortSignal
  ) {
    const receive = (message: unknown): void => {
      this.receive(message as FromPlayground);
    };
    model.on('msg:custom', receive);
    window.addEventListener(
      'pagehide',
      () => {
        this.send({ op: 'leave', page: this.id });
      },
      { signal }
    );
    signal.addEventListener('abort', () => {
      model.off('msg:custom', receive);
    });
  }

  /** Start or stop the updates. The shop pauses while no page is attended. */
  attend(isAttended: boolean): void {
    if (this.isStopped) {
      return;
    }
    clearInterval(this.timer);
    this.timer = isAttended ? window.setInterval(this.renew, RENEWAL_MS) : 0;
    this.isAnswered = true;
    if (isAttended) {
      this.renew();
    } else {
      this.onInterruption('unattended');
      this.send({ op: 'leave', page: this.id });
    }
  }

  /** Send a request, and resolve to its reply, or to an error if none arrives. */
  async request(request: Request): Promise<Reply> {
    const id = uniqueId();
    const timer = setTimeout(() => this.pending.get(id)?.({ error: UNANSWERED }), REPLY_TIMEOUT_MS);
    const reply = await new Promise<Reply>(resolve => {
      this.pending.set(id, resolve);
      this.send({ op: 'request', id, ...request });
    });
    clearTimeout(timer);
    this.pending.delete(id);
    return reply;
  }

  private renew = (): void => {
    if (!this.isAnswered) {
      this.pending.forEach(resolve => {
        resolve({ error: UNANSWERED });
      });
      this.onInterruption('silent');
    }
    this.isAnswered = false;
    this.send({ op: 'attend', page: this.id });
  };

  private send(message: ToPlayground): void {
    try {
      this.model.send(message);
    } catch {
      this.onInterruption('silent');
    }
  }

  private receive(message: FromPlayground): void {
    this.isAnswered = true;
    if (message.op === 'reply') {
      this.pending.get(message.id)?.(message);
    } else if (message.op === 'panel' && this.timer) {
      this.onUpdate(message);
    } else if (message.op === 'lines' || message.op === 'history') {
      this.onConsole(message);
    } else if (message.op === 'stopped') {
      this.isStopped = true;
      clearInterval(this.timer);
      this.onInterruption('stopped');
    }
  }
}
