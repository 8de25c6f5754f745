import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Parser, pub } from '../src/chat/protocol';

test('a frame may end anywhere, and a payload may look like the protocol', () => {
  const bytes = new TextEncoder().encode('MSG a 1 reply 8\r\né\r\nPING\r\nMSG b 1 0\r\n\r\nPONG\r\n');
  for (let cut = 0; cut <= bytes.length; cut++) {
    const parser = new Parser();
    const found = [...parser.feed(bytes.subarray(0, cut)), ...parser.feed(bytes.subarray(cut))];
    assert.deepEqual(
      found.map(({ name, payload }) => name + payload),
      ['MSGé\r\nPING', 'MSG', 'PONG']
    );
  }
});

test('a PUB counts bytes', () => assert.equal(pub('a', 'é'), 'PUB a 2\r\né\r\n'));
