// The browser's connection to a lab server: its own WebSocket, or else one that the kernel relays.
// The address and credentials arrive as messages, because a widget's state may be saved with the notebook.

import { uniqueId } from '../stage/dom';
import { Parser } from './protocol';

/** A message between the page and the kernel (see natslab/playback/chat.py); `id` identifies the connection. */
interface ChatMessage {
  id: string;
  op: 'address' | 'relay' | 'login' | 'data' | 'close';
  text: string;
}
type MessageHandler = (message: ChatMessage, buffers: DataView[]) => void;

/** The messaging part of the chat's widget model. */
export interface KernelChannel {
  /** Add a handler for the kernel's messages. */
  on(name: 'msg:custom', handler: MessageHandler): void;
  /** Remove a handler. */
  off(name: 'msg:custom', handler: MessageHandler): void;
  /** Send a message to the kernel. */
  send(message: ChatMessage): void;
}

/** The callbacks of a Connection. */
export interface ConnectionListener {
  /** Called once the subscription is active; `direct` is false if the kernel relays the connection. */
  onSubscribed(direct: boolean): void;
  /** Called for each message on the subscription. */
  onMessage(subject: string, payload: string): void;
  /** Called with the text of a server's -ERR. */
  onError(text: string): void;
  /** Called when the connection is closed; `reason` may be ''. */
  onClosed(reason: string): void;
}

/** Only pages on these hosts connect directly: for any other, 127.0.0.1 is not the kernel's machine. */
const LOCAL_HOSTS = ['localhost', '127.0.0.1', '[::1]'];

/** A minimal NATS client that connects when it is constructed, and subscribes to one subject. */
export class Connection {
  private readonly id = uniqueId();
  private readonly parser = new Parser();
  private socket: WebSocket | null = null;
  private gotInfo = false;

  constructor(
    private readonly kernel: KernelChannel,
    private readonly subject: string,
    private readonly listener: ConnectionListener
  ) {
    kernel.on('msg:custom', this.handleKernelMessage);
    this.sendToKernel('address');
  }

  /** Send protocol text to the server, over the WebSocket or through the kernel. */
  write(text: string): void {
    if (this.socket) {
      this.socket.send(new TextEncoder().encode(text));
    } else {
      this.sendToKernel('data', text);
    }
  }

  /** Notify the listener, and close the WebSocket or the kernel's relay. */
  close(reason = ''): void {
    this.kernel.off('msg:custom', this.handleKernelMessage);
    this.listener.onClosed(reason);
    if (this.socket) {
      this.socket.onclose = null;
      this.socket.close();
    } else {
      this.sendToKernel('close');
    }
  }

  /** Send the kernel a message about this connection. */
  private sendToKernel(op: ChatMessage['op'], text = ''): void {
    this.kernel.send({ id: this.id, op, text });
  }

  /** Handle a kernel message for this connection: connect, log in and subscribe, read relayed data, or close. */
  private readonly handleKernelMessage: MessageHandler = ({ id, op, text }, buffers) => {
    if (id !== this.id) {
      return;
    }
    if (op === 'address') {
      this.dial(text);
    } else if (op === 'login') {
      this.write(`${text}\r\nSUB ${this.subject} 1\r\nPING\r\n`);
    } else if (op === 'data') {
      buffers.forEach(buffer => this.read(new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength)));
    } else {
      this.close(text);
    }
  };

  /** Open a WebSocket to `url`; fall back to the kernel's relay if the page is not local or no INFO arrives. */
  private dial(url: string): void {
    // Browsers do not report why a WebSocket failed. The kernel tries with the page's origin, and can report it.
    /** Drop the WebSocket and ask the kernel to relay the connection. */
    const relay = (): void => {
      this.socket = null;
      this.sendToKernel('relay', location.origin);
    };
    if (!LOCAL_HOSTS.includes(location.hostname)) {
      return relay();
    }
    try {
      this.socket = new WebSocket(url);
    } catch {
      return relay();
    }
    this.socket.binaryType = 'arraybuffer';
    this.socket.onmessage = (event: MessageEvent<ArrayBuffer>) => this.read(new Uint8Array(event.data));
    this.socket.onclose = () => (this.gotInfo ? this.close() : relay());
  }

  /** Parse bytes from the server, and handle INFO, PING, PONG, MSG and -ERR. */
  private read(frame: Uint8Array): void {
    for (const { name, rest, payload } of this.parser.feed(frame)) {
      if (name === 'INFO' && !this.gotInfo) {
        this.gotInfo = true;
        this.sendToKernel('login', rest);
      } else if (name === 'PING') {
        this.write('PONG\r\n');
      } else if (name === 'PONG') {
        this.listener.onSubscribed(this.socket !== null);
      } else if (name === 'MSG') {
        this.listener.onMessage(rest.split(' ')[0] ?? '', payload);
      } else if (name === '-ERR') {
        this.listener.onError(rest);
      }
    }
  }
}
