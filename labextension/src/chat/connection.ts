// The page's connection to a server of the lab: its own WebSocket, or else one that the kernel holds for it.
// Address and login come as messages, because a widget's state may be saved with the notebook.

import { unique } from '../stage/dom';
import { Parser } from './protocol';

/** What passes between page and kernel; see natslab/playback/chat.py. `id` names the connection. */
interface Said {
  id: string;
  op: 'address' | 'relay' | 'login' | 'data' | 'close';
  text: string;
}
type Heard = (said: Said, buffers: DataView[]) => void;

export interface Kernel {
  on(name: 'msg:custom', heard: Heard): void;
  off(name: 'msg:custom', heard: Heard): void;
  send(said: Said): void;
}

export interface Listener {
  subscribed(direct: boolean): void;
  message(subject: string, payload: string): void;
  error(text: string): void;
  closed(why: string): void;
}

/** From any other page 127.0.0.1 is not the kernel's machine, and is not dialled. */
const LOCAL = ['localhost', '127.0.0.1', '[::1]'];

export class Connection {
  private readonly id = unique();
  private readonly parser = new Parser();
  private socket: WebSocket | null = null;
  private greeted = false;

  constructor(
    private readonly kernel: Kernel,
    private readonly subject: string,
    private readonly listener: Listener
  ) {
    kernel.on('msg:custom', this.heard);
    this.tell('address');
  }

  write(text: string): void {
    if (this.socket) {
      this.socket.send(new TextEncoder().encode(text));
    } else {
      this.tell('data', text);
    }
  }

  close(why = ''): void {
    this.kernel.off('msg:custom', this.heard);
    this.listener.closed(why);
    if (this.socket) {
      this.socket.onclose = null;
      this.socket.close();
    } else {
      this.tell('close');
    }
  }

  private tell(op: Said['op'], text = ''): void {
    this.kernel.send({ id: this.id, op, text });
  }

  private readonly heard: Heard = ({ id, op, text }, buffers) => {
    if (id !== this.id) {
      return;
    }
    if (op === 'address') {
      this.dial(text);
    } else if (op === 'login') {
      this.write(`${text}\r\nSUB ${this.subject} 1\r\nPING\r\n`);
    } else if (op === 'data') {
      buffers.forEach(one => this.read(new Uint8Array(one.buffer, one.byteOffset, one.byteLength)));
    } else {
      this.close(text);
    }
  };

  private dial(url: string): void {
    // A browser does not say why a WebSocket failed. The kernel tries with the page's origin, and can.
    const relay = (): void => {
      this.socket = null;
      this.tell('relay', location.origin);
    };
    if (!LOCAL.includes(location.hostname)) {
      return relay();
    }
    try {
      this.socket = new WebSocket(url);
    } catch {
      return relay();
    }
    this.socket.binaryType = 'arraybuffer';
    this.socket.onmessage = (event: MessageEvent<ArrayBuffer>) => this.read(new Uint8Array(event.data));
    this.socket.onclose = () => (this.greeted ? this.close() : relay());
  }

  private read(frame: Uint8Array): void {
    for (const { name, rest, payload } of this.parser.feed(frame)) {
      if (name === 'INFO' && !this.greeted) {
        this.greeted = true;
        this.tell('login', rest);
      } else if (name === 'PING') {
        this.write('PONG\r\n');
      } else if (name === 'PONG') {
        this.listener.subscribed(this.socket !== null);
      } else if (name === 'MSG') {
        this.listener.message(rest.split(' ')[0] ?? '', payload);
      } else if (name === '-ERR') {
        this.listener.error(rest);
      }
    }
  }
}
