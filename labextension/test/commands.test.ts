import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as commands from '../src/panel/commands';

test('quoteArg quotes arguments that a shell would change', () => {
  assert.deepEqual(['n1', 'orders.>', '$KV.a', 'a b', "it's", '', '#x', 'a;b'].map(commands.quoteArg), [
    'n1', 'orders.>', '$KV.a', "'a b'", "'it'\\''s'", "''", "'#x'", "'a;b'"
  ]);
});

test('buttons build the commands that a user would type', () => {
  assert.equal(commands.serverCommands.freeze('n2'), 'natslab freeze n2');
  assert.equal(commands.serverCommands.start('EAST-n1'), 'natslab restart EAST-n1');
  assert.equal(commands.linkCommands.cut('n1', 'n2'), 'natslab cut n1 n2');
  const orders = { plain: 'ORDERS', domain: '' };
  assert.equal(commands.streamCommands.info(orders), 'js stream info ORDERS');
  assert.equal(commands.consumerCommands.next(orders, 'billing'), 'js consumer next ORDERS billing --hold');
  const inDomain = { plain: 'ORDERS', domain: 'edge1' };
  assert.equal(commands.streamCommands.info(inDomain), 'js stream info ORDERS --js-domain edge1');
  assert.equal(commands.consumerCommands.next(inDomain, 'billing'), 'js consumer next ORDERS billing --hold --js-domain edge1');
  assert.equal(commands.bucketCommands.list('kv', inDomain), 'js kv ls ORDERS --js-domain edge1');
  assert.equal(commands.viewCommand('stream', ['ORDERS'], 'right'), 'natslab view stream ORDERS --dock right');
  assert.equal(commands.viewCommand('routing'), 'natslab view routing');
  assert.equal(commands.asMagic(commands.stopCommand(3)), '%natslab stop 3');
  assert.equal(commands.killCommand('sub #2'), "natslab kill 'sub #2'");
});

test('names are never interpreted as flags or Python expressions', () => {
  const dashed = { plain: '--stream', domain: '' };
  assert.equal(commands.consumerCommands.next(dashed, 'billing'), 'js consumer next --hold -- --stream billing');
  assert.equal(commands.viewCommand('acks', ['-a'], 'right'), 'natslab view --dock right -- acks -a');
  assert.equal(commands.killCommand('-a b'), "natslab kill -- '-a b'");
  assert.equal(commands.killCommand('{=1}'), "natslab kill '{=chr(123)}=1}'");
});

test('the masked attach command hides passwords', () => {
  const fields = { target: ' me:p@ss/@host:4222 ', user: '', password: ' a b', system: 'tls://token@host', 'system-password': '-x' };
  assert.equal(commands.attachCommand(fields), "natslab attach me:p@ss/@host:4222 --password=' a b' --system=tls://token@host --system-password=-x");
  assert.equal(commands.attachCommand(fields, true), 'natslab attach ****@host:4222 --password=**** --system=tls://****@host --system-password=****');
});

test('a command that already has its % gets no second one', () => {
  assert.deepEqual(['natslab hint a', '%natslab hint a'].map(commands.asMagic), ['%natslab hint a', '%natslab hint a']);
});
