/** The commands against a real server. test/e2e/package runs the installed executable. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

let url = '';
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  return () => server.close();
});

const varve = (command, options) => runCli(command, { env: { VARVE_URL: url }, ...options });
const json = async (command) => JSON.parse(await ok(`${command} --json`));
const numbers = (length) => Array.from({ length }, (_, n) => `{"n":${n}}`).join('\n');

async function ok(command, options) {
  const result = await varve(command, options);
  expect(result).toMatchObject({ code: 0, err: '' });
  return result.out;
}

function file(name, content) {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  writeFileSync(join(folder.path, name), content);
  return join(folder.path, name);
}

describe('publish', () => {
  test('accepts a byte order mark, CRLF, blank lines and chunks that split a character', async () => {
    const input = [...Buffer.from('\uFEFF{"a":"é"}\r\n\r\n[INFO] up\nlast')].map((byte) =>
      Buffer.of(byte),
    );

    expect(await ok('publish mixed --create', { input })).toBe('3 stored');
    expect(
      (await ok('read mixed --json')).split('\n').map((line) => JSON.parse(line)),
    ).toMatchObject([{ json: { a: 'é' } }, { text: '[INFO] up' }, { text: 'last' }]);
  });

  test('keeps large numbers exact in bodies and keys', async () => {
    await ok(
      `publish exact --create --key-field id -f ${file('a.json', '{\n "id": 12345678901234567890\n}\n')}`,
    );

    expect(await ok('read exact --json')).toMatch(
      /"key":"12345678901234567890".*"json":\{"id":12345678901234567890\}\}$/,
    );
  });

  test('sends a gzipped file in batches, with progress on a terminal', async () => {
    const result = await varve(
      `publish big --create -f ${file('a.jsonl.gz', gzipSync(numbers(10_001)))}`,
      { isTTY: true },
    );

    expect(result).toMatchObject({ out: '10001 stored', err: expect.stringContaining('#] 100%') });
    expect(await ok('read big --raw')).toBe(numbers(10_001));
  });

  test.for([
    ['syntax', '{"id":', 'not valid JSON'],
    ['encoding', Buffer.of(0xff), 'not valid UTF-8'],
    ['size', 'x'.repeat(3_000_000), 'at most 1048576 bytes'],
    ['no-key', '{}', 'field "id"'],
    ['long-key', `{"id":"${'k'.repeat(600_000)}"}`, 'message limit'],
  ])('stops at a bad line and resumes without duplicates: %s', async ([name, line, reason]) => {
    const command = `publish ${name} --create --format jsonl --key-field id`;
    const around = (middle) => ({ input: ['{"id":1}\n\n{"id":2}\n', middle, '\n{"id":4}\n'] });

    const { code, err } = await varve(command, around(line));

    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`line 4: .*${reason}.*2 stored, through line 3`));
    expect(await ok(`${command} ${/--publisher \S+/.exec(err)[0]}`, around('{"id":3}'))).toBe(
      '2 stored, 2 duplicates',
    );
  });

  test('keeps the default format, names a better one, and resumes it by record', async () => {
    const path = file('a.json', '[{"u":{"id":1}},\n {"u":{"id":2}}]');
    const records = 'publish items --format records --key-field u.id --publisher p';

    expect(await varve(`publish items --create -f ${path}`)).toEqual({
      code: 0,
      out: '1 stored',
      err: expect.stringContaining('add --format records'),
    });
    expect((await varve(records, { input: ['[{"u":{"id":1}},\n {"u":NaN}]'] })).err).toMatch(
      /record 2: .* line 2, column 7.*1 stored/,
    );
    expect(await ok(`${records} -f ${path}`)).toBe('1 stored, 1 duplicates');
    expect(
      await varve('publish items --format csv --key-field u --comment # --literal-quotes', {
        input: ['# a\nu;v\n3;x\n'],
      }),
    ).toMatchObject({
      code: 0,
      err: expect.stringContaining(`delimiter ';'; columns from row 2: "u", "v"`),
    });
    expect(await ok('read items --from 1')).toMatch(
      /\[1\].*\n.*\[2\].*\n.*\[3\] +\{"u":"3","v":"x"\}$/,
    );
  });

  test('publishes its own --json output as the same messages', async () => {
    await connect({ url })
      .stream('original')
      .publish(
        [
          {
            json: { a: 1 },
            key: 'k',
            routingKey: 'r',
            headers: { h: 1 },
            properties: { type: 't' },
          },
          { body: Buffer.of(0xff), contentType: 'image/png' },
          { text: '' },
        ],
        { create: true },
      );
    const read = async (name) =>
      (await ok(`read ${name} --json`)).replace(/"timestamp":\d+/g, '"timestamp":0');

    await ok('publish copy --create --format messages', { input: [await read('original')] });

    expect(await read('copy')).toBe(await read('original'));
    const dated = { input: ['{"text":"a","timestamp":5}'] };
    expect((await varve('publish copy --format messages', dated)).err).toContain(
      'timestamp cannot',
    );
  });

  test('D14: warns once about lines whose numbers the publisher has passed', async () => {
    const stream = connect({ url }).stream('passed');
    await stream.publish({ text: 'x' }, { publisher: 'p', firstId: 9, create: true });

    const { err } = await varve('publish passed --publisher p', { input: ['a\n', 'b\nc\n'] });

    expect(err.match(/.*skipped because the publisher/g)).toEqual([
      expect.stringContaining('warning'),
    ]);
  });

  test('stores each line once when a response is lost', async () => {
    const send = fetch;
    using _ = vi
      .spyOn(globalThis, 'fetch')
      .mockImplementationOnce((...request) =>
        send(...request).then(() => Promise.reject(new Error('reset'))),
      );

    await ok('publish retried --create', { input: ['a\nb\n'] });

    expect(await ok('read retried --raw')).toBe('a\nb');
  });

  test('delays more messages than one request can', async () => {
    expect(await ok('publish later --create --delay 1h', { input: [numbers(150)] })).toBe(
      '0 stored, 150 delayed',
    );
    const [{ id }] = await json('delayed list --stream later --limit 1');
    expect(await ok(`delayed info ${id}`)).toMatch(/message.json +\{"n":0\}/);
    await ok(`delayed cancel ${id}`);
    expect(await json('delayed count --stream later')).toEqual({ count: 149 });
  });
});

test('read and tail select messages and escape control characters', async () => {
  await ok('publish log --create a b \x1b[2J\nc');
  expect(await ok('read log --from -2 -n 1 --raw')).toBe('b');
  expect(await ok('tail log -n 1')).toMatch(/^ +2 {2}\S+Z {2}\\u001b\[2J\\nc$/);

  const following = ok('tail -f log -H region=eu --limit 1 --raw');
  await ok('publish log -H region=us no');
  await ok('publish log -H region:eu yes');
  expect(await following).toBe('yes');

  await ok('streams trim log --before 4');
  expect(await varve('read log --from 0 --raw')).toEqual({
    code: 1,
    out: 'yes',
    err: expect.stringContaining('varve: offsets 0 to 3 are no longer retained\n'),
  });
  expect(await ok('read log --from first --raw')).toBe('yes');
});

test('O5: the run of a consumer that has missed messages prints the rest, and fails', async () => {
  await ok('publish nightly --create a');
  await ok('read nightly --consumer export');
  await ok('publish nightly b c d');
  await ok('streams trim nightly --before 3');

  expect(await varve('read nightly --consumer export --raw')).toEqual({
    code: 1,
    out: 'd',
    err: expect.stringContaining('incomplete, because the stream had already dropped 2 messages'),
  });
  expect(await ok('read nightly --consumer export --raw')).toBe('');
});

test('streams and consumers', async () => {
  await ok('streams create s1 --max-age 12h --max-length-bytes 1GiB');
  expect((await json('streams update s1 --set max_age=null')).settings).toEqual({
    max_length_bytes: 2 ** 30,
  });
  await ok('publish s1 a b c');
  expect(await ok('streams ls --prefix s1')).toMatch(
    /^NAME +CREATED +SETTINGS +MESSAGES +BYTES +GROUPS\ns1 .* 3 +3 +0$/,
  );
  expect(await ok('streams info s1')).toMatch(/^messages +3$/m);
  await ok('consumers seek s1 audit -1');
  expect(await ok('consumers list s1')).toMatch(/audit +2 +1 /);
  await ok('consumers rm s1 audit');
  expect(await json('streams purge s1')).toEqual({ purged: 3 });
  await ok('streams delete s1');
  expect(await json('streams list --prefix s1')).toEqual([]);
});

test.for([
  ['jobs', 'streams create jobs', { stream: 'jobs' }],
  ['found', 'super-streams create found --partitions 2', { superStream: 'found' }],
  ['parts --super-stream', 'super-streams create parts --partitions 2', { superStream: 'parts' }],
])('groups of %s', async ([target, create, source]) => {
  await ok(create);
  await ok(`publish ${target} -k k a b c`);
  await ok(`groups create ${target} g --max-attempts 1`);
  const claim = await connect({ url })
    .group({ ...source, name: 'g' })
    .receive({ max: 1 });
  await claim.nack(claim.messages, { reason: 'broken' });

  expect(await json(`groups lag ${target}`)).toMatchObject([
    { name: 'g', lag: { messages: 2 }, dead: 1 },
  ]);
  expect(await ok(`groups dead ${target} g`)).toMatch(/0 +1 +broken +\S+Z +k +a$/);
  expect(await ok(`trace ${target.split(' ')[0]} --key k`)).toMatch(
    / a\n.*\n +g +dead +attempt 1; broken\n.* b\n.*\n +g +waiting/,
  );
  expect(await json(`trace ${target.split(' ')[0]} --key k -n 1`)).toMatchObject({
    text: 'a',
    groups: [{ state: 'dead' }],
  });
  expect([
    (await varve(`trace ${target.split(' ')[0]} --key x`)).code,
    (await varve(`trace ${target.split(' ')[0]}`)).code,
  ]).toEqual([3, 2]);
  expect(await json(`groups discard ${target} g --reason other`)).toEqual({ discarded: 0 });
  expect(await json(`groups redrive ${target} g --reason broken`)).toEqual({ redriven: 1 });
  expect(await ok(`groups seek ${target} g 0`)).toContain('lag is now 3');
  expect((await varve(`groups receive ${target} g`)).out).toMatch(/ a$/);
  expect(await ok(`groups receive ${target} g --ack`)).toMatch(/ a$/);
  expect(await json(`groups list ${target}`)).toMatchObject([{ lag: { messages: 2 }, dead: 0 }]);
});

test('trace finds a key in each partition of a super stream with binding keys', async () => {
  const regions = connect({ url }).superStream('regions');
  await regions.declare({ bindingKeys: ['eu', 'us'] });
  await regions.publish(['eu', 'us'].map((text) => ({ text, routingKey: text, key: 'ada' })));

  expect(await ok('trace regions --key ada')).toMatch(
    /^regions-\w+ .* eu\n.*\nregions-\w+ .* us\n/,
  );
});

test('queues redrive suggests --groups, and feeds a full queue as it gets room', async () => {
  const client = connect({ url });
  await ok('queues create unpaid');
  await ok('publish bills --create a b c d e f g');
  const group = client.group({ stream: 'bills', name: 'g' });
  await group.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'unpaid' });
  expect((await varve('groups redrive bills g')).err).toContain('queues redrive unpaid --groups');
  const claim = await group.receive({ max: 7 });
  await claim.nack(claim.messages, { terminal: true, reason: 'declined' });

  expect(await ok('queues errors unpaid')).toMatch(/7 +declined/);
  expect(await varve('queues redrive unpaid --error-type other')).toMatchObject({
    code: 0,
    err: expect.stringContaining('the types are "declined"'),
  });
  expect(await varve('queues redrive unpaid --reason decl')).toMatchObject({
    code: 0,
    err: expect.stringContaining('must equal the whole reason'),
  });
  expect((await varve('queues redrive unpaid')).err).toMatch(/skipped 7: .*add --groups/);
  expect(await json('queues redrive unpaid --groups --offsets 0')).toMatchObject({ redriven: 1 });
  expect(await json('queues discard unpaid --offsets 5')).toEqual({ discarded: 1 });
  expect(await json('queues get unpaid --from-offset 5')).toMatchObject({ text: 'g' });

  await ok('queues create narrow --max-length 2 --overflow reject-publish');
  expect(await varve('queues redrive unpaid --to narrow --wait 10ms')).toMatchObject({
    code: 4,
    out: expect.stringMatching(/redriven +2\nskipped +3\nto +narrow \(2\)/),
    err: expect.stringContaining('the queue is full'),
  });
  const moving = varve('queues redrive unpaid --to narrow --error-type declined');
  let texts = '';
  while (texts.length < 5)
    texts += (await client.queue('narrow').get({ mode: 'remove' }))[0]?.text() ?? '';
  expect([texts, (await moving).code]).toEqual(['bcdeg', 0]);
});

test('DL16: queues redrive says how to handle a dead letter that cannot return', async () => {
  const client = connect({ url });
  await ok('queues create late');
  await ok('publish invoices --create --key bob a');
  const group = client.group({ stream: 'invoices', name: 'g' });
  await group.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'late' });
  const claim = await group.receive();
  await claim.nack(claim.messages, { terminal: true });
  const advice = async () => (await varve('queues redrive late --groups')).err;
  const steps =
    'it stays here; to handle it, create a queue with the same push target or worker, and redrive to it with --to; add --offsets to leave the other dead letters';

  await ok('streams purge invoices --yes');
  expect(await advice()).toContain(`the stream no longer has the original; ${steps}`);
  await client.stream('invoices').delete();
  expect(await advice()).toContain(`the queue or group no longer exists; ${steps}`);
  await ok('publish invoices --create another');
  await group.declare({ start: 'next' });
  expect(await advice()).toContain(`a different message at that offset; ${steps}`);

  await ok('queues create late-again');
  await ok('queues redrive late --to late-again --offsets 0');
  expect(await json('queues get late-again')).toMatchObject({ key: 'bob', text: 'a' });
});

test('C8: read --consumer --follow replays after a seek', async () => {
  const client = connect({ url });
  const stream = client.stream('replayed');
  await stream.publish([{ text: 'a' }, { text: 'b' }], { create: true });
  const reading = ok('read replayed --consumer me -f -n 6 --raw');
  await expect.poll(() => client.consumer({ stream: 'replayed', name: 'me' }).get()).toBe(2);
  await ok('consumers seek replayed me first --yes');
  await stream.publish({ text: 'c' });

  expect((await reading).split('\n')).toEqual([...'abcabc']);
});

test('read --consumer continues where it stopped', async () => {
  await ok('publish diary --create a b c');
  const next = () => ok('read diary --consumer me -n 2 --raw');

  expect([await next(), await next(), await next()]).toEqual(['a\nb', 'c', '']);
  await ok('publish diary d');
  expect(await ok('read diary --consumer me -f -n 1 --raw')).toBe('d');
  expect(await json('consumers info diary me')).toMatchObject({ next: 4 });
});

test('a seek asks first on a terminal', async () => {
  await ok('publish asked --create a');
  await ok('groups create asked g');
  const seek = (reply) =>
    varve('groups seek asked g next', { isTTY: true, isInputTTY: true, input: [reply] });

  expect(await seek('n\n')).toMatchObject({ code: 1, err: expect.stringContaining('lag of 1') });
  expect(await json('groups lag asked')).toMatchObject([{ lag: { messages: 1 } }]);
  expect((await seek('y\n')).out).toContain('lag is now 0');
});

test('finds out that a name is a queue, and explains errors with commands', async () => {
  await ok('queues create emails');
  await ok('streams create flights --max-age 30D');
  await ok('exchanges create shop');
  await ok('exchanges bind shop emails');
  expect(await ok('exchanges ls --prefix shop')).toMatch(/ 1$/);
  await ok('exchanges unbind shop emails');
  await ok('publish emails a');
  await ok('publish emails --create b');
  expect(await ok('queues receive emails --ack')).toMatch(/ a$/);
  expect(await json('queues ls --prefix emails')).toMatchObject([{ ready: 1, members: 0 }]);

  for (const [command, advice] of [
    ['read flihgts', 'does not exist (did you mean "flights"?)'],
    ['read emails', '"varve queues get emails"'],
    ['publish shop x', 'add --exchange'],
    ['streams rm zzzzzz', 'see "varve streams list"'],
    ['groups info flights g', '"varve groups create"'],
    ['push show emails', '"varve push set"'],
    [
      'streams create flights --max-age 7D',
      '30D, not 7D; change it with "varve streams update flights"',
    ],
    ['read flights --until 103', 'use --before or --limit'],
  ]) {
    const { err } = await varve(command);
    expect(err).toContain(advice);
    expect(err).not.toMatch(/PUT|PATCH|\/v1/);
  }
});

test('status merges partitions, labels dead-letter queues and checks for stuck work', async () => {
  await ok('super-streams create st-clicks --partitions 3');
  await ok('groups create st-clicks count');
  await ok('publish st-clicks -k a x y');
  await ok('queues create st-failed');
  await ok('queues create st-jobs --dead-letter-exchange= --dead-letter-routing-key st-failed');
  await ok('publish st-failed x');

  expect((await ok('status --prefix st- --check')).split('\n').slice(4)).toEqual([
    expect.stringMatching(/^st-clicks\/count +group +waiting +2 .* no workers$/),
    expect.stringMatching(/^st-failed +dead-letter queue +waiting +1 .* 1 dead letter$/),
    expect.stringMatching(/^st-jobs +queue +healthy +0 /),
  ]);
  using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 120_000);
  expect(await varve('status --prefix st- --check')).toMatchObject({
    code: 1,
    err: 'varve: stuck: st-clicks/count\n',
  });
});

test('SS7: bind and unbind find out that a name is a super stream', async () => {
  await ok('super-streams create spread --partitions 2');
  await ok('exchanges bind amq.fanout spread');
  expect(await ok('publish amq.fanout --exchange x')).toBe('1 stored');
  await ok('exchanges unbind amq.fanout spread');
});

test('exchanges', async () => {
  await ok('streams create paid');
  await ok('exchanges create events --type topic');
  await ok('exchanges bind events paid --routing-key *.paid');
  expect(await ok('publish events --exchange --routing-key a.paid x')).toBe('1 stored');
  await ok('exchanges unbind events paid --routing-key *.paid');

  const unrouted = 'publish events --exchange --routing-key a.paid x';
  expect(await varve(unrouted)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/"a\.paid".*mandatory/),
  });
  expect(await ok(`${unrouted} --no-mandatory`)).toBe('0 stored, 1 unrouted');
});

test.for([
  ['straems', 2, 'Did you mean'],
  ['read s -n many', 2, 'whole number'],
  ['read s --filter {', 2, '--filter is not valid JSON'],
  ['publish s -f missing.txt', 2, 'missing.txt is not a file'],
  ['publish nope x', 3, 'add --create'],
  ['streams create s --max-age soon', 1, '--max-age: "soon"'],
])('%s exits with %i', async ([command, code, text]) => {
  expect(await varve(command)).toEqual({ code, out: '', err: expect.stringContaining(text) });
});

test('sends a token or a signature, and distinguishes denial from an outage', async () => {
  const seen = [];
  const server = createServer(({ headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(403).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const command = `streams list --url 127.0.0.1:${server.address().port}`;
  const aws = {
    AWS_PROFILE: '',
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_REGION: 'eu-west-1',
  };
  for (const [name, value] of Object.entries(aws)) vi.stubEnv(name, value);
  onTestFinished(() => vi.unstubAllEnvs());

  expect(await varve(command, { env: { VARVE_TOKEN: 'a' } })).toMatchObject({ code: 5 });
  await varve(`${command} --token b`, { env: { VARVE_TOKEN: 'a' } });
  await varve(`${command} --sign lambda`);
  await server[Symbol.asyncDispose]();

  expect(seen).toEqual([
    'Bearer a',
    'Bearer b',
    expect.stringContaining('/eu-west-1/lambda/aws4_request'),
  ]);
  expect(await varve(command)).toMatchObject({
    code: 4,
    err: expect.stringContaining('is Varve running'),
  });
});

test.for(['serve', 'backup', 'audit', 'deploy', 'publish', 'tail', 'groups', 'groups redrive'])(
  '%s --help has examples',
  async (command) => {
    expect(await ok(`${command} --help`)).toContain(`Examples:\n  varve ${command} `);
  },
);

test('varve/server explains a failed start', async () => {
  await expect(startServer({ port: Number(new URL(url).port) })).rejects.toThrow(
    /did not start.*in use/,
  );
});

test('prints the warnings of a response on stderr', async () => {
  expect(await varve('streams create warned --set max_age=6m')).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^varve: warning: .*minutes/),
  });
});

test('IN8: read decodes charsets and escapes line separators', async () => {
  await connect({ url })
    .stream('charsets')
    .publish(
      [
        { body: Buffer.from('hé\u2028', 'utf16le'), contentType: 'text/plain; charset=utf-16le' },
        { body: Buffer.from('é', 'latin1'), contentType: 'text/plain; charset=iso-8859-1' },
      ],
      { create: true },
    );

  expect(await ok('read charsets --json')).toMatch(/"text":"hé\\u2028"\}\n.*"text":"é"\}$/);
});

test('queues: create, publish, inspect and remove', async () => {
  await ok('queues create tasks --max-priority 3 --message-ttl 1h');
  await ok('publish tasks --queue low lower');
  await ok('publish tasks --queue --priority 2 --expiration 10m high');
  expect(await varve('queues update tasks --max-length 2 --yes')).toMatchObject({
    code: 0,
    err: expect.stringContaining('would lose about 1 message'),
  });
  expect(await json('queues info tasks')).toMatchObject({
    depth: 2,
    dropped: 1,
    settings: { message_ttl: '1h' },
  });
  expect(await json('queues get tasks --remove')).toMatchObject({
    text: 'high',
    properties: { expiration: '600000' },
  });
  expect(await ok('queues list')).toMatch(/tasks +priority/);
  expect(await json('queues purge tasks')).toEqual({ purged: 1 });
  await ok('queues create dead');
  await ok(
    'queues update tasks --backoff 1h --lease 2m --set dead_letter_exchange="" --dead-letter-routing-key dead',
  );
  expect(await json('queues info tasks')).toMatchObject({
    settings: { backoff: { base: '1h', cap: '1h' }, lease: '2m' },
  });
  await ok('publish tasks --queue job');
  const claim = await connect({ url }).queue('tasks').receive();
  await claim.nack(claim.messages, { terminal: true, reason: 'no\u001b' });
  expect(await ok('queues get dead')).toMatch(/job {2}\(rejected in tasks: no\\u001b\)$/);
  await ok('queues delete tasks');
  expect(await varve('queues info tasks')).toMatchObject({ code: 3 });
});

test('F10: read --key prints only that key', async () => {
  for (const key of ['a', 'b']) await ok(`publish keyed --create --key ${key} of-${key}`);

  expect(await ok('read keyed --key b --raw')).toBe('of-b');
});
