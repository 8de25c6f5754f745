import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatPub, Parser } from '../src/chat/protocol';

test('the parser handles frames split at any byte, and payloads that look like protocol', () => {
  const bytes = new TextEncoder().encode('MSG a 1 reply 8\r\né\r\nPING\r\nMSG b 1 0\r\n\r\nPONG\r\n');
  for (let cut = 0; cut <= bytes.length; cut++) {
    const parser = new Parser();
    const operations = [...parser.feed(bytes.subarray(0, cut)), ...parser.feed(bytes.subarray(cut))];
    assert.deepEqual(
      operations.map(({ name, payload }) => name + payload),
      ['MSGé\r\nPING', 'MSG', 'PONG']
    );
  }
});

test('the size in a PUB is in bytes', () => assert.equal(formatPub('a', 'é'), 'PUB a 2\r\né\r\n'));
