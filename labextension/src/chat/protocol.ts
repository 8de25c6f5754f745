// The part of the NATS protocol that a client without headers needs.

/** A server operation: its name, the rest of its control line, and the payload of a MSG. */
export interface Operation {
  name: string;
  rest: string;
  payload: string;
}

const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Return the protocol text of a PUB; its size is in bytes, not characters. */
export function formatPub(subject: string, payload: string): string {
  return `PUB ${subject} ${new TextEncoder().encode(payload).length}\r\n${payload}\r\n`;
}

/** An incremental parser of server operations, which may be split across frames at any byte. */
export class Parser {
  private buffer = new Uint8Array();

  /** Add a frame's bytes, and return the operations that are now complete; the remainder is buffered. */
  feed(frame: Uint8Array): Operation[] {
    let bytes = new Uint8Array(this.buffer.length + frame.length);
    bytes.set(this.buffer);
    bytes.set(frame, this.buffer.length);
    const operations: Operation[] = [];
    for (let start = bytes.indexOf(10) + 1; start > 0; start = bytes.indexOf(10) + 1) {
      const [name = '', ...args] = decode(bytes.subarray(0, start)).trim().split(' ');
      const size = name === 'MSG' ? Number(args[args.length - 1]) : 0;
      const end = name === 'MSG' ? start + size + 2 : start;
      if (!(size >= 0 && end <= bytes.length)) {
        break;
      }
      operations.push({ name, rest: args.join(' '), payload: decode(bytes.subarray(start, start + size)) });
      bytes = bytes.subarray(end);
    }
    this.buffer = bytes;
    return operations;
  }
}
