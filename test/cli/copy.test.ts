/** `varve copy` against real servers. Faults are injected around `fetch`. */
import { EventEmitter } from 'node:events';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { copyIdOf } from '../../lib/cli/copy/progress.ts';
import { requireOrigin } from '../../lib/cli/copy/source.ts';
import { type Client, connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { decodeFrames, encodeFrame } from '../../lib/wire/frame.ts';
import { decodeRecord, encodeRecords } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';
import { runCli } from '../support/cli.ts';
import { sign, TOKEN_SETTINGS } from '../support/tokens.ts';
import { readSource } from '../tidy/source-files.ts';

const realFetch = fetch;
let url = '';
let client: Client;
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  client = connect({ url, fetch: realFetch, onWarning() {} });
  return () => server.close();
});
afterEach(() => vi.unstubAllGlobals());

const varve = (command, env = {}) => runCli(command, { env: { VARVE_URL: url, ...env } });
const all = (stream) => Array.fromAsync(client.read({ stream }));
const texts = async (stream) => (await all(stream)).map((one) => one.text()).join('');
const stops = (text, code = 1) => ({ code, err: expect.stringContaining(text) });
/** One message per letter. Its key is the letter in lower case. */
const fill = (stream, letters) =>
  client.stream(stream).publish(
    [...letters].map((text) => ({ text, key: text.toLowerCase(), headers: { text } })),
    { create: true },
  );

/** Replaces the next publish of a command. */
function onPublish(replace) {
  vi.stubGlobal('fetch', (input, init) => {
    if (init.method !== 'POST') return realFetch(input, init);
    vi.unstubAllGlobals();
    return replace(input, init);
  });
}

test('CP1: a copy keeps every part of a message, and a copy of it the first time', async () => {
  await realFetch(`${url}/v1/streams/parts/messages?create=true`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"messages":[{"text":"a"},{"base64":"/wA=","content_type":"image/png","key":"","routing_key":"r","headers":{"n":9007199254740993},"properties":{"type":"t"}}]}',
  });
  expect(await varve('copy parts parts2 --create --from 1')).toEqual({
    code: 0,
    err: '',
    out: '1 copied, at offset 2 of 2',
  });
  await varve('copy parts2 parts3 --create');
  const [, { offset: _, sourceId: _source, timestamp, ...fields }] = await all('parts');
  for (const [stream, offset] of [
    ['parts2', 1],
    ['parts3', 0],
  ]) {
    const [copy] = await all(stream);
    expect(copy).toMatchObject({ ...fields, properties: { type: 't' } });
    expect(copy.headersText.replace(/"x-copy-id":"\w+","x-copy-via":"[\w ]+",/, '')).toBe(
      `{"n":9007199254740993,"x-copy-timestamp":${timestamp},"x-copy-offset":${offset}}`,
    );
  }
});

test.for([
  ['--from first', 'abAcBd'],
  ['--from -1', 'cBd'],
  ['--from -1 --limit 2', 'cB'],
  ['--limit 2', 'ab'],
  ['--key b --newest 1', 'bB'],
  ['-H text=a -H text=d', 'ad'],
  ['--until 2020-01-01T00:00:00Z', ''],
])('CP2: repeated runs with %s copy "%s"', async ([flags, expected], { task }) => {
  const name = `s${task.id}`;
  for (const letters of ['abAc', 'Bd', '']) {
    if (letters) await fill(name, letters);
    expect(await varve(`copy ${name} ${name}.to --create ${flags}`)).toMatchObject({
      code: 0,
      err: '',
    });
  }
  expect(await texts(`${name}.to`)).toBe(expected);
});

test('CP2: another selection is a separate copy, and another order of flags is not', async () => {
  await fill('mix', 'abc');
  for (const flags of ['-H text=b -H text=c', '-H text=c -H text=b', '--key a'])
    await varve(`copy mix mix2 --create ${flags}`);
  expect(await texts('mix2')).toBe('bca');
  // Destinations store the id.
  expect(copyIdOf('mix', { key: 'a' })).toMatchInlineSnapshot(`"06b2bda03e7f74a1"`);
});

test.for(['ends', 'retries'])(
  'CP2: a run that %s after reaching only one partition',
  async (name) => {
    await fill(name, 'xabcdefgABCDEFG');
    const target = client.superStream(`${name}.to`);
    await target.declare({ partitions: 4 });
    const { partition } = await target.partitionOf('f');
    onPublish(async (input, init) => {
      const [frame] = decodeFrames(init.body);
      const reader = new VarintReader(frame.records);
      const kept = new Map();
      for (const id of frame.publishingIds) {
        const record = decodeRecord(reader);
        const route = await target.partitionOf(Buffer.from(record.key).toString());
        if (route.partition === partition) kept.set(id, encodeRecords([record]));
      }
      await realFetch(input, { ...init, body: encodeFrame([...kept.values()], [...kept.keys()]) });
      return new Response('', { status: name === 'ends' ? 403 : 503 });
    });
    const command = `copy ${name} ${name}.to --from -14`;
    expect(await varve(command)).toMatchObject(
      name === 'ends' ? { code: 5 } : { code: 0, err: '' },
    );
    await fill(name, 'hH');
    expect(await varve(command)).toMatchObject({ code: 0, err: '' });
    await client.stream(name).purge();
    expect(await varve(command)).toMatchObject({ code: 0, out: '0 copied, at offset 17 of 17' });
    for (const key of 'abcdefgh')
      expect((await varve(`read ${name}.to --raw --key ${key}`)).out).toBe(
        `${key}\n${key.toUpperCase()}`,
      );
  },
);

test('CP2: a run that another overtakes reports no loss', async () => {
  await fill('twice', 'aba');
  onPublish(async (input, init) => {
    await fill('twice', 'bA');
    await varve('copy twice once --key a');
    return realFetch(input, init);
  });
  expect(await varve('copy twice once --key a --create')).toMatchObject({ code: 0, err: '' });
  expect(await texts('once')).toBe('aaA');
});

/** Copies to two deduplicating partitions, chosen by routing key. */
async function copyDeduplicated(name, messages) {
  await client.stream(name).publish(messages, { create: true });
  await client
    .superStream(name)
    .declare({ bindingKeys: ['a', 'b'], deduplication: { cacheSize: 100_000 } });
  return varve(`copy ${name} ${name} --super-stream`);
}

test('CP2: a batch that is too large for only one partition is split', async () => {
  const messages = Array.from({ length: 150 }, (_, n) => ({
    text: 'x',
    routingKey: n % 50 === 9 ? 'b' : 'a',
    headers: { 'x-deduplication-header': `v${n === 59 ? 9 : n}` },
  }));
  expect(await copyDeduplicated('skewed', messages)).toEqual({
    code: 0,
    err: '',
    out: '149 copied, 1 skipped by the destination as a duplicate, at offset 150 of 150',
  });
  expect([(await all('skewed-0')).length, (await all('skewed-1')).length]).toEqual([147, 2]);
});

const sameValue = (text) => ({ text, headers: { 'x-deduplication-header': 'v' } });

test('CP5: a destination that gains deduplication during a run skips nothing', async () => {
  await client.stream('judged').declare({ deduplication: { cacheSize: 1 } });
  for (const message of [
    sameValue('a'),
    { text: 'b', headers: { 'x-deduplication-header': 'w' } },
    sameValue('c'),
  ])
    await client.stream('judged').publish(message);
  onPublish(async (input, init) => {
    await client.stream('gaining').update({ deduplication: { cacheSize: 100 } });
    return realFetch(input, init);
  });
  expect(await varve('copy judged gaining --create')).toMatchObject({ code: 0, err: '' });
  expect(await texts('gaining')).toBe('abc');
});

test.for([
  ['deduplicates', { deduplication: { cacheSize: 100 } }, 'a', /counts them as copied/],
  ['does not deduplicate', {}, 'ab', /^$/],
  ['keeps duplicates', { deduplication: { cacheSize: 100 } }, 'ab', /^.*keeps duplicates.*\n$/],
])(
  'CP7: after a lost response, it says whether a destination that %s may have skipped messages',
  async ([kind, settings, stored, warning]) => {
    const name = kind.replaceAll(' ', '-');
    await client.stream(`to-${name}`).declare(settings);
    await client.stream(name).publish([...'ab'].map(sameValue), { create: true });
    if (kind === 'keeps duplicates') await client.stream(name).update(settings);
    onPublish(async (input, init) => {
      await realFetch(input, init);
      throw new TypeError('fetch failed');
    });
    const { code, err } = await varve(`copy ${name} to-${name}`);
    expect([code, await texts(`to-${name}`)]).toEqual([0, stored]);
    expect(err).toMatch(warning);
  },
);

test('CP7: a run that fails still counts the duplicates that were skipped', async () => {
  await client.stream('strict').declare({ deduplication: { cacheSize: 100 } });
  const refused = { text: 'c', headers: { 'x-deduplication-header': 'w', 'x-cache-ttl': 'soon' } };
  await client.stream('lax').publish([sameValue('a'), sameValue('b'), refused], { create: true });
  const { code, err } = await varve('copy lax strict');
  expect([code, await texts('strict')]).toEqual([1, 'a']);
  expect(err).toMatch(/skipped 1 duplicate.*offset 2 was refused/s);
  expect(err).not.toContain('may have');
});

test.for([
  ['', 1, ''],
  [' --follow', 0, '1 copied, 1 skipped by the destination as a duplicate, at offset 2 of 3'],
])(
  'CP7: a copy%s that is interrupted within a page reports its counts, and its unanswered request',
  async ([flag, code, out]) => {
    const name = `interrupted${code}`;
    const messages = [...'abc'].map((text) => ({ ...sameValue(text), key: 'k' }));
    await client.stream(name).publish(messages, { create: true });
    // With partitions, the last message of a page has a request of its own.
    await client.superStream(name).declare({ partitions: 2, deduplication: { cacheSize: 100 } });
    const signals = new EventEmitter();
    onPublish((...first) => {
      onPublish(async (...second) => {
        await realFetch(...second);
        signals.emit('SIGINT');
        throw new TypeError('fetch failed');
      });
      return realFetch(...first);
    });
    const result = await runCli(`copy ${name} ${name} --super-stream --url ${url}${flag}`, {
      signals,
    });
    expect(result).toMatchObject({ code, out });
    expect(result.err).toContain('may have stored or skipped 1 further message');
    expect(result.err.includes('has skipped 1 duplicate')).toBe(code === 1);
  },
);

test('CP3: it suggests no --from that would double messages', async () => {
  const messages = [...'aabb'].map((routingKey, n) => ({
    text: `${n}`,
    routingKey,
    headers: n === 1 ? { 'x-cache-ttl': 'soon' } : {},
  }));
  const first = await copyDeduplicated('uneven', messages);
  for (const { err } of [await varve('copy uneven uneven --super-stream'), first])
    expect(err).toMatch(/offset 1 was refused.*already have later messages/);
  expect([await texts('uneven-0'), await texts('uneven-1')]).toEqual(['0', '2']);
});

test('CP1 SS10: a copy follows, and so does a reader of one key', async () => {
  await fill('live', 'a');
  await client.superStream('live').declare({ partitions: 2 });
  const copying = varve('copy live live --super-stream --follow --limit 3');
  const follower = client.superStream('live').follow({ key: 'a' });
  expect((await follower.next()).value.text()).toBe('a');
  await fill('live', 'bAc');
  expect((await follower.next()).value.text()).toBe('A');
  await follower.return();
  expect((await copying).out).toBe('3 copied, at offset 3 of 4');
});

test('CP3: it stops at itself, at a gap, and at a recreated source', async () => {
  await fill('old', 'a');
  expect(await varve(`copy old old --to-url ${url}/v1`)).toMatchObject(stops('onto itself', 2));
  expect(await varve('copy old new')).toMatchObject(stops('--create', 3));
  await varve('copy old new --create');
  await fill('old', 'bc');
  await client.stream('old').trim(2);
  expect(await varve('copy old new')).toMatchObject(stops('--from 2'));
  await client.stream('old').delete();
  await fill('old', 'xy');
  expect(await varve('copy old new')).toMatchObject(stops('recreated'));
  await varve('copy old new --name second');
  expect(await texts('new')).toBe('axy');
});

test('CP3: a copy that stops at a loop has stored the messages before it', async () => {
  await fill('east', 'a');
  await fill('west', 'bc');
  await varve('copy east west');
  await fill('west', 'd');
  expect(await varve('copy west east --follow')).toMatchObject(stops('offset 2'));
  await varve('copy west east --follow --from 3 --limit 1');
  expect(await texts('east')).toBe('abcd');
});

test('CP3: a copy stops at a loop, and a copy back loses nothing', async () => {
  await fill('ring', 'ab');
  await varve('copy ring ring2 --create');
  await varve('copy ring2 ring3 --create');
  for (const source of ['ring2', 'ring3'])
    expect(await varve(`copy ${source} ring --follow --limit 2`)).toMatchObject(stops('loop'));
  expect(await varve('copy ring3 ring')).toMatchObject(stops('--copy-back'));
  expect(await varve('copy ring3 ring --copy-back --follow')).toMatchObject(stops('either', 2));
  expect(await texts('ring')).toBe('ab');
  await client.stream('ring').purge();
  await varve('copy ring3 ring --copy-back');
  expect(await texts('ring')).toBe('ab');
  await client.stream('ring').delete();
  await varve('copy ring3 ring --create --follow --limit 2');
  expect(await texts('ring')).toBe('ab');
});

test('CP3: it stops at a message without a partition, and at a partition of the destination', async () => {
  await fill('loose', 'ab');
  await client.stream('loose').publish([{ text: 'c' }, { text: 'd', key: 'd' }]);
  await client.superStream('keyed').declare({ partitions: 1 });
  expect(await varve('copy loose keyed')).toMatchObject(stops('offset 2 was refused'));
  expect(await varve('copy keyed-0 keyed')).toMatchObject(stops('onto itself', 2));
  expect(await texts('keyed-0')).toBe('ab');
});

test('CP3: it stops when its progress was evicted, or may have been', async () => {
  await fill('quiet', 'ab');
  await varve('copy quiet busy --create');
  const busy = client.stream('busy');
  await Promise.all(
    Array.from({ length: 255 }, (_, n) =>
      busy.publish({ text: '' }, { publisher: `p${n}`, firstId: 1 }),
    ),
  );
  expect(await varve('copy quiet busy --assume-new')).toMatchObject(stops('was evicted'));
  await varve('copy quiet busy --key a');
  expect(await texts('busy')).toBe('aba');
  await busy.purge();
  expect(await varve('copy quiet busy')).toMatchObject(stops('may have been evicted'));
  await varve('copy quiet busy --key b --assume-new');
  expect(await texts('busy')).toBe('b');
});

test('CP3: it leaves no hole in a destination that lost messages during an outage', async () => {
  await fill('kept', 'a');
  await varve('copy kept lost --create');
  await fill('kept', 'b');
  onPublish(async () => {
    await client.stream('lost').delete();
    await client.stream('lost').declare();
    return new Response('', { status: 503 });
  });
  expect(await varve('copy kept lost')).toMatchObject(stops('lost the progress'));
  await varve('copy kept lost');
  expect(await texts('lost')).toBe('ab');
});

test('CP3: it stops at a restored source, while it runs and afterwards', async () => {
  await fill('back', 'a');
  const copying = varve('copy back forth --create --follow --limit 2');
  await expect.poll(() => texts('forth'), { timeout: 30_000 }).toBe('a');
  vi.stubGlobal('fetch', async (input, init) => {
    const response = await realFetch(input, init);
    if (!input.endsWith('/back')) return response;
    return Response.json({ ...(await response.json()), restores: [{ at: 5, next: 0 }] }, response);
  });
  await fill('back', 'b');
  expect(await copying).toMatchObject(stops('was restored'));
  expect(await varve('copy back forth --limit 2')).toMatchObject(stops('was restored'));
  expect(await texts('forth')).toBe('a');
});

test.for([
  [0, 10, '--from 3'],
  [100, 10, '--from 7'],
  [100, 5, '--from 5'],
  [150, 10, 'to a new destination'],
])(
  'CP3: a copy from restore %i that is complete below %i goes on with "%s"',
  ([restoredAt, next, advice]) => {
    const restores = [
      { at: 100, next: 3 },
      { at: 200, next: 7 },
    ];
    const info = { name: 'back', stream_id: 'id', restores };
    const reached = { complete: next, stored: 10 };
    expect(() => requireOrigin(info, { streamId: 'id', restoredAt }, reached)).toThrow(advice);
  },
);

test('CP1: each service gets only its own credentials', { timeout: 60_000 }, async () => {
  await using other = await startServer({ env: TOKEN_SETTINGS });
  const token = await sign({ scope: 'configure:*/far write:*/far read:*/far' });
  await fill('far', 'ab');
  const command = `copy far far --create --to-url ${other.url}`;
  expect(await varve(command, { VARVE_TOKEN: token })).toMatchObject(stops('--to-token', 5));
  expect((await varve(command, { VARVE_TO_TOKEN: token })).code).toBe(0);
  await varve(`copy far near --create --url ${other.url} --token ${token} --to-url ${url}`);
  expect(await texts('near')).toBe('ab');
});

/** The commands of a section of the manual. */
function recipe(title, page = 'docs/recipes.md') {
  const section = readSource(page)
    .text.split(/^##? /m)
    .find((one) => one.startsWith(title));
  return [...section.matchAll(/^ *varve (.+?) *(?:#.*)?$/gm)].map(([, command]) => command);
}

test('SS12: the recipe moves a stream to partitions', async () => {
  await fill('flights', 'abA');
  await client.stream('flights').group('routes').create({ start: 'next' });
  const results = [];
  for (const command of recipe('Growing to partitions', 'docs/reference/repartitioning.md')) {
    results.push(await varve(command));
    if (results.length === 2) await fill('flights', 'a');
  }
  expect(results.filter(({ code }) => code !== 0)).toEqual([]);
  expect(results[0].err).toContain('both a stream and a super stream');
  expect(results.flatMap(({ out }) => out.match(/^\d+ copied/) ?? [])).toEqual([
    '3 copied',
    '1 copied',
    '0 copied',
  ]);
  expect((await varve('read flights --super-stream --key a --raw')).out).toBe('a\nA\na');
  const { out } = await varve('status --prefix flights');
  for (const kind of ['group', 'super stream group'])
    expect(out).toMatch(new RegExp(`flights/routes +${kind}`));
  expect((await varve('super-streams update flights --max-age 9D --json')).out).toContain('"9D"');
});

test('CP4: the recipe copies a slice, without push targets', { timeout: 60_000 }, async () => {
  await using local = await startServer();
  const orders = client.stream('orders');
  await orders.publish(
    ['eu', 'us'].map((region) => ({ text: region, headers: { region } })),
    { create: true },
  );
  const push = { url: `${url}/hook` };
  await client.definitions.apply(
    JSON.stringify({
      groups: [{ stream: 'orders', name: 'billing', start: 'next', push }],
      queues: [{ name: 'jobs', push }],
    }),
  );
  let out = '';
  for (const command of recipe('Copying a stream').flatMap((line) => line.split(' | varve '))) {
    const filled = command.replace('"$PROD"', url).replace('"$DEV"', local.url);
    ({ out } = await runCli(filled, { input: [Buffer.from(out)] }));
  }
  expect(out).toBe('1 copied, at offset 2 of 2');
  const exported = await connect({ url: local.url }).definitions.export();
  expect(exported).toContain('billing');
  expect(exported).not.toContain('/hook');
});
