import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadsNatslab, opensView, usesMagic } from '../src/notebook/magics';

test('a magic counts only where IPython would run it', () => {
  const magics = [
    '%nats pub a b',
    '\n%%js stream\nname: A',
    'for _ in 1, 2:\n    job = %nats sub a',
    '%natslab',
    '%js --help',
    '%js kv put a b',
    '%js --js-domain a stream ls'
  ];
  const others = [
    '%%js\nalert(1)',
    '%%js // a',
    '%js alert(1)',
    '%js counter += 1',
    '%js stream.close()',
    '%%js draw the chart',
    '%%js -d',
    '%%bash\n%nats pub a',
    'a = """\n%nats pub a\n"""',
    '# %nats pub a',
    'a = b %nats',
    '%natsort a',
    ''
  ];
  assert.deepEqual([...magics, ...others].filter(usesMagic), magics);
});

test('loading natslab and opening a view are recognised', () => {
  assert.deepEqual(
    ['import os\n%load_ext natslab', '%reload_ext natslab', '# %load_ext natslab', '%load_ext natslabs'].map(
      loadsNatslab
    ),
    [true, true, false, false]
  );
  assert.deepEqual(['v = %natslab view raft', '# %natslab view raft', '%js stream view A'].map(opensView), [
    true,
    false,
    false
  ]);
});
