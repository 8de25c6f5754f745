// The NATS protocol, as far as a client without headers needs it.

/** One operation of the server: its first word, the rest of its line, and the payload of a MSG. */
export interface Operation {
  name: string;
  rest: string;
  payload: string;
}

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** A PUB counts bytes, not characters. */
export function pub(subject: string, payload: string): string {
  return `PUB ${subject} ${new TextEncoder().encode(payload).length}\r\n${payload}\r\n`;
}

/** Makes operations of frames, which may end anywhere. */
export class Parser {
  private buffer = new Uint8Array();

  feed(frame: Uint8Array): Operation[] {
    let bytes = new Uint8Array(this.buffer.length + frame.length);
    bytes.set(this.buffer);
    bytes.set(frame, this.buffer.length);
    const found: Operation[] = [];
    for (let start = bytes.indexOf(10) + 1; start > 0; start = bytes.indexOf(10) + 1) {
      const [name = '', ...words] = text(bytes.subarray(0, start)).trim().split(' ');
      const size = name === 'MSG' ? Number(words[words.length - 1]) : 0;
      const end = name === 'MSG' ? start + size + 2 : start;
      if (!(size >= 0 && end <= bytes.length)) {
        break;
      }
      found.push({ name, rest: words.join(' '), payload: text(bytes.subarray(start, start + size)) });
      bytes = bytes.subarray(end);
    }
    this.buffer = bytes;
    return found;
  }
}
