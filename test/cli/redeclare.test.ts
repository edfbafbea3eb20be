/** The JSON that a command prints about a resource can be declared again. */
import { beforeAll, expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

let url: string;
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  const varve = connect({ url });
  await varve.stream('source').declare();
  await varve.superStream('parts').declare({ partitions: 2 });
  await varve.queue('pushed').declare();
  await varve.exchange('router').declare({ type: 'topic' });
  return server.close;
});

const listings = (prefix) => [`list ${prefix}`, `list ${prefix} --no-counts`];
const ofGroup = (stream) => [
  `create ${stream} g --lease 1m`,
  `update ${stream} g --lease 1m`,
  `info ${stream} g`,
  `lag ${stream}`,
  `seek ${stream} g first`,
  ...listings(stream),
];

test.for([
  [
    'streams',
    ['create st --max-age 7D', 'update st --max-age 7D', 'info st', ...listings('--prefix st')],
    (varve, printed) => varve.stream('st').declare(printed),
  ],
  [
    'queues',
    ['create q --lease 1m', 'update q --lease 1m', 'info q', ...listings('--prefix q')],
    (varve, printed) => varve.queue('q').declare(printed),
  ],
  [
    'super-streams',
    [
      'create su --partitions 2 --max-age 7D',
      'update su --max-age 7D',
      'info su',
      ...listings('--prefix su'),
    ],
    (varve, printed) => varve.superStream('su').declare(printed),
  ],
  [
    'groups',
    ofGroup('source'),
    (varve, printed) => varve.stream('source').group('g').declare(printed),
  ],
  [
    'groups',
    ofGroup('parts'),
    (varve, printed) => varve.group({ superStream: 'parts', name: 'g' }).declare(printed),
  ],
  [
    'exchanges',
    ['create ex --type topic --set delayed=true', 'info ex', ...listings('--prefix ex')],
    (varve, printed) => varve.exchange('ex').declare(printed),
  ],
  [
    'exchanges',
    [
      'bind router source --routing-key a.*',
      'bindings router',
      'unbind router source --routing-key a.*',
    ],
    (varve, printed) => varve.exchange('router').bind(printed),
  ],
  [
    'policies',
    ['set p ^none max-length=5', 'info p', 'list'],
    (varve, printed) => varve.policy('p').set(printed),
  ],
  [
    'schedules',
    ['set n hello --stream source --every 1h', 'info n'],
    (varve, printed) => varve.schedule('n').set(printed),
  ],
  // These print no message.
  [
    'schedules',
    ['set m hello --stream source --every 1h', 'pause m', 'resume m', 'list --prefix m'],
    (varve, printed) => varve.schedule('m').set({ ...printed, message: { text: 'hello' } }),
  ],
  [
    'push',
    ['set --to URL/hook', 'update --timeout 5s', 'show', 'pause', 'resume'].map(
      (command) => `${command} --queue pushed`,
    ),
    (varve, printed) => varve.queue('pushed').push.set(printed),
  ],
])('LR14: the output of varve %s %j can be declared', async ([group, commands, declare]) => {
  for (const command of commands) {
    const { code, out, err } = await runCli(
      `${group} ${command.replace('URL', url)} --json --url ${url}`,
    );
    expect(code, err).toBe(0);
    const [printed] = [JSON.parse(out)].flat();

    expect(printed, command).toBeDefined();
    await expect.soft(declare(connect({ url }), printed), command).resolves.not.toThrow();
  }
});

test('LR14: a setting `delayed` beside the description of a queue is still refused', async () => {
  const queue = connect({ url }).queue('pushed');

  await expect(queue.declare({ ...(await queue.describe()), delayed: true })).rejects.toThrow(
    'unknown field "delayed"',
  );
});
