import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bodyLanguage, tokenizeConf, tokenizeJson, tokenizerFor, tokenizeYaml } from '../src/editor/bodies';
import { isSubject, parseMagic, splitWords, tokenizeCommand, type Token } from '../src/editor/tokenizer';

const formatTokens = (line: string, tokens: Token[]): string => tokens.map(({ from, to, kind }) => `${kind}:${line.slice(from, to)}`).join(' ');
/** Return the tokens of a magic line as "kind:text" pairs; '' if it is not a natslab magic. */
const formatCommand = (line: string): string => {
  const magic = parseMagic(line);
  return magic ? formatTokens(line, tokenizeCommand(line, magic.tree, magic.start)) : '';
};

test('parseMagic recognises natslab magics and no others', () => {
  assert.deepEqual(parseMagic('%nats pub a'), { tree: 'nats', cell: false, from: 0, start: 5 });
  assert.deepEqual(parseMagic('  x, y[0] = %js stream ls'), { tree: 'js', cell: false, from: 12, start: 15 });
  assert.deepEqual(parseMagic('%%natslab reload n1'), { tree: 'natslab', cell: true, from: 0, start: 9 });
  assert.ok(!parseMagic('%natsx') && !parseMagic('print("%nats pub")') && !parseMagic('%%javascript'));
});

test('commands are tokenized into verbs, subjects, wildcards, flags and values', () => {
  assert.equal(
    formatCommand("%nats sub 'orders.*.new' --queue workers --count=10 # all"),
    "verb:sub string:' subject:orders dot:. wildcard:* dot:. subject:new string:' flag:--queue flag:--count punctuation:= number:10 comment:# all"
  );
  assert.equal(formatCommand('%nats pub orders.eu.new "order {{Count}}" -J'), 'verb:pub subject:orders dot:. subject:eu dot:. subject:new string:"order  template:{{Count}} string:" flag:-J');
  assert.equal(formatCommand("%js stream add ORDERS --subjects 'orders.>'"), "verb:stream verb:add flag:--subjects string:' subject:orders dot:. wildcard:> string:'");
  assert.equal(formatCommand('%js stream cluster step-down ORDERS'), 'verb:stream verb:cluster verb:step-down');
  assert.equal(formatCommand('%natslab view routing'), 'verb:view');
  assert.equal(formatCommand('%nats --timeout 2s pub a {=x}'), 'flag:--timeout number:2s verb:pub template:{=x}');
  assert.equal(formatCommand("%nats pub a 'it is open"), "verb:pub string:'it is open");
  assert.equal(formatCommand('%nats kv put CFG a#b 1'), 'verb:kv verb:put number:1');
});

test('isSubject accepts only valid subjects with several tokens or a wildcard', () => {
  for (const text of ['orders.>', '>', '*', 'a.*.b', '$JS.API.>', 'a-b.c_d']) {
    assert.ok(isSubject(text), text);
  }
  for (const text of ['orders', '1.5', '2s', 'a..b', '>.a', 'a*.b', './bk', 'http://x.y', 'a b.c', '']) {
    assert.ok(!isSubject(text), text);
  }
});

test('splitWords follows shell quoting', () => {
  assert.deepEqual(splitWords(`a "b \\" c" 'd'e f\\ g`).words.map(({ text }) => text), ['a', 'b " c', 'de', 'f g']);
});

test('the magic line determines the language of the body', () => {
  const language = (line: string) => bodyLanguage(line, parseMagic(line) ?? assert.fail());
  assert.equal(language('%%js stream add ORDERS'), 'config');
  assert.equal(language('%%js str add --dry-run ORDERS'), 'config');
  assert.equal(language('%%js kv put CFG a'), 'payload');
  assert.equal(language('%%nats pub orders.new'), 'payload');
  assert.equal(language('%%nats reply help'), 'python');
  assert.equal(language('%%nats script'), 'script');
  assert.equal(language('%%nats server config'), 'conf');
  assert.equal(language('%%natslab reload n1'), 'conf');
  assert.equal(language('%%natslab conf'), 'conf');
  assert.equal(language("%%natslab proves It doesn't lie."), 'python');
  assert.equal(language('%%js'), null);
  assert.equal(language('%nats pub a'), null);
});

test('YAML, JSON, nats.conf and script bodies are tokenized', () => {
  const line = "subjects: ['orders.>'] # all";
  assert.equal(formatTokens(line, tokenizeYaml(line)), 'key:subjects punctuation:: punctuation:[ string:\'orders.>\' punctuation:] comment:# all');
  assert.equal(formatTokens('  max_age: 1h', tokenizeYaml('  max_age: 1h')), 'key:max_age punctuation:: number:1h');
  assert.equal(formatTokens('- name: "x # y"', tokenizeYaml('- name: "x # y"')), 'punctuation:- key:name punctuation:: string:"x # y"');
  assert.equal(formatTokens('storage: true', tokenizeYaml('storage: true')), 'key:storage punctuation:: atom:true');
  const object = '{"a": [1, true], "b": "c"}';
  assert.equal(
    formatTokens(object, tokenizeJson(object)),
    'punctuation:{ key:"a" punctuation:: punctuation:[ number:1 punctuation:, atom:true punctuation:] punctuation:, key:"b" punctuation:: string:"c" punctuation:}'
  );
  const block = 'jetstream { store_dir: "/data", max_mem = 1G } // stored';
  assert.equal(
    formatTokens(block, tokenizeConf(block)),
    'key:jetstream punctuation:{ key:store_dir punctuation:: string:"/data" punctuation:, key:max_mem punctuation:= number:1G punctuation:} comment:// stored'
  );
  assert.equal(formatTokens('port: 4222', tokenizeConf('port: 4222')), 'key:port punctuation:: number:4222');
  const script = tokenizerFor('script', '');
  assert.equal(formatTokens('js stream ls', script('js stream ls')), 'magic:js verb:stream verb:ls');
  assert.equal(formatTokens('pub a.b hi', script('pub a.b hi')), 'verb:pub subject:a dot:. subject:b');
  assert.deepEqual(tokenizerFor('payload', 'hello')('hello 1 "x"'), []);
  assert.equal(tokenizerFor('payload', ' {"a": 1}')('{"a": 1}').length, 5);
});
