/** Commands say what a change removes, ask before a loss, and warn of ambiguous units. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test as base, describe, expect, onTestFinished } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { createApi } from '../support/api.ts';
import { runCli } from '../support/cli.ts';
import { listen } from '../support/http/listen.ts';

async function emptyService(): Promise<string> {
  const api = createApi();
  const listening = await listen(api);
  onTestFinished(async () => {
    await listening[Symbol.asyncDispose]();
    await api.close();
  });
  return `http://127.0.0.1:${listening.port}`;
}

/** The queue `q` has three messages. So have the stream `s` and the super stream `ss`, each in three segments. */
const test = base
  .extend('url', async ({ task: _ }) => {
    const url = await emptyService();
    const client = connect({ url });
    await client.queue('q').declare();
    await client.stream('s').declare({ segmentMaxBytes: 1 });
    await client.superStream('ss').declare({ partitions: 1, segmentMaxBytes: 1 });
    for (const text of ['a', 'b', 'c'])
      for (const target of [client.queue('q'), client.stream('s'), client.stream('ss-0')])
        await target.publish({ text });
    return url;
  })
  .extend(
    'varve',
    ({ url }) =>
      (command: string, options: object = {}) =>
        runCli(command, { env: { VARVE_URL: url }, ...options }),
  )
  .extend(
    'depth',
    ({ url }) =>
      async () =>
        (await connect({ url }).queue('q').describe()).depth,
  );

const SHORTEN = 'queues update q --max-length 1';
const LOSS = 'queue "q" would lose about 2 messages (max_length)';
const LATER = 'would lose no message at once, but the change can remove messages later';
const UNKNOWN = 'could not find out whether the change removes messages';
const TERMINAL = { isTTY: true, isInputTTY: true };
const file = (document: object): object => ({ input: [JSON.stringify(document)] });

/** Forwards to the service, but passes the response to every preview and dry run through `edit`. */
async function withPreviews(
  url: string,
  edit: (response: Response) => Promise<Response>,
): Promise<string> {
  const proxy = createServer(async (request, response) => {
    const { method = 'GET', url: path = '' } = request;
    const headers = { 'content-type': 'application/json' };
    const body = await buffer(request);
    const original = await fetch(url + path, { method, headers, ...(body.length > 0 && { body }) });
    const answer = /preview|dry_run/.test(path) ? await edit(original) : original;
    response.writeHead(answer.status, headers).end(await answer.text());
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

describe('without a terminal', () => {
  test('T37: a change that removes messages needs --yes', async ({ varve, depth }) => {
    const document = file({ queues: [{ name: 'q', max_length: 1 }] });
    for (const command of [SHORTEN, 'policies set p ^q max-length=1', 'apply -f -'])
      expect(await varve(command, document)).toEqual({
        code: 2,
        out: '',
        err: expect.stringMatching(/would lose about 2 messages.*nothing was changed.*--yes/s),
      });
    expect(await depth()).toBe(3);
  });

  test.for([
    [SHORTEN, 'updated queue q', LOSS],
    [
      'streams update s --max-length 1',
      'updated stream s',
      'stream "s" would lose about 2 messages',
    ],
    [
      'super-streams update ss --max-length 1',
      'updated super stream ss',
      'super stream "ss" would lose about 2',
    ],
    [
      'queues update q --expires 6min',
      'updated queue q',
      'deleted with its 3 messages once it is idle for 6 minutes',
    ],
    ['queues update q --expires 30D', 'updated queue q', 'once it is idle for 1 month'],
  ] as const)(
    'T36: %s says what goes on standard error',
    async ([command, out, note], { varve }) => {
      expect(await varve(`${command} --yes`)).toEqual({
        code: 0,
        out,
        err: expect.stringContaining(note),
      });
    },
  );

  test('T36: so do policies, their deletion, a group and apply', async ({ varve, depth }) => {
    await varve('policies set keep ^s$ max-age=1Y --priority 1');
    expect((await varve('policies set short ^s max-length=1 --yes')).err).toContain(
      'super stream "ss" would',
    );
    await varve('groups create s g');
    expect((await varve('policies delete keep --yes')).err).toContain(
      '2 messages (max_length); all of them only once',
    );
    expect((await varve('groups update s g --set inactive_after=1h --yes')).err).toMatch(
      /2 messages \(inactive_after\).*; group "g" stops holding messages once it is idle for 1 hour/,
    );
    expect(
      await varve('apply -f - --yes', file({ queues: [{ name: 'q', max_length: 1 }] })),
    ).toEqual({
      code: 0,
      out: '~ queues q\n    max_length: null -> 1\n1 change',
      err: `varve: ${LOSS}\n`,
    });
    expect(await depth()).toBe(1);
  });

  test('T36: a dry run gives names and counts, also in JSON, and changes nothing', async ({
    varve,
    depth,
  }) => {
    const document = file({ queues: [{ name: 'q', max_length: 1 }] });
    for (const command of [SHORTEN, 'policies set p ^q max-length=1', 'apply -f -']) {
      const { out, err } = await varve(`${command} --dry-run`, document);
      const json = JSON.parse((await varve(`${command} --dry-run --json`, document)).out);

      expect(out + err).toContain(LOSS);
      expect(json).toMatchObject({
        dry_run: true,
        removals: { resources: [{ name: 'q', messages: 2 }] },
      });
    }
    expect((await varve('policies delete p --if-exists --dry-run')).out).toBe(
      'no message would be removed (dry run)',
    );
    expect(await depth()).toBe(3);
  });

  test.for([
    [404, 'not_found', expect.stringContaining(UNKNOWN)],
    [403, 'forbidden', ''],
    [500, 'internal', expect.stringContaining('could not find out')],
  ] as const)(
    'T36 T37: after a preview that gets %i, only --yes makes the change',
    async ([status, code, err], { url, varve, depth }) => {
      const refuse = async (): Promise<Response> =>
        Response.json({ code, status, detail: 'refused', side_effects: 'none' }, { status });
      const env = { VARVE_URL: await withPreviews(url, refuse) };

      expect((await varve(`${SHORTEN} --dry-run`, { env })).code).not.toBe(0);
      expect((await varve(SHORTEN, { env })).code).not.toBe(0);
      expect(await depth()).toBe(3);
      expect(await varve(`${SHORTEN} --yes`, { env })).toEqual({
        code: 0,
        out: 'updated queue q',
        err,
      });
      expect(
        await varve('apply -f - --yes', {
          env,
          ...file({ queues: [{ name: 'q', max_length: 0 }] }),
        }),
      ).toMatchObject({ code: 0, err });
      expect(await depth()).toBe(0);
    },
  );

  test('T52: a dry run names what can go later, also in JSON', async ({ varve }) => {
    const document = file({ queues: [{ name: 'q', message_ttl: '10s' }] });
    for (const command of [
      'queues update q --message-ttl 10s',
      'policies set p ^q message-ttl=10s',
      'apply -f -',
    ]) {
      const { out, err } = await varve(`${command} --dry-run`, document);
      const json = JSON.parse((await varve(`${command} --dry-run --json`, document)).out);

      expect(out + err).toContain(`queue "q" ${LATER} (message_ttl)`);
      expect(out).not.toContain('no message would be removed');
      expect(json).toMatchObject({ removals: { resources: [], later: [{ name: 'q' }] } });
    }
  });

  test('T52: a change names 20 resources, the losses first', async ({ varve }) => {
    const queues = Array.from({ length: 22 }, (_, at) => ({ name: `q${at}` }));
    await varve('apply -f -', file({ queues }));
    const lines = (await varve('policies set p ^q max-length=1 --yes')).err.trimEnd().split('\n');

    expect(lines).toHaveLength(21);
    expect(lines.at(0)).toBe(`varve: ${LOSS}`);
    expect(lines.at(-1)).toBe(`varve: 3 other resources ${LATER}`);
  });

  test.for([
    ['has no removals', undefined],
    ['has no later', { resources: [], complete: true }],
  ] as const)('T53: a preview that %s has failed', async ([, removals], { url, varve }) => {
    const partial = await withPreviews(url, async (response) =>
      Response.json({ ...((await response.json()) as object), removals }),
    );
    for (const command of [SHORTEN, 'policies delete p --if-exists', 'apply -f -']) {
      const run = (flags: string) =>
        varve(`${command} ${flags}--url ${partial}`, file({ queues: [] }));

      expect(await run('--dry-run ')).toMatchObject({ code: 4, out: '' });
      expect(await run('')).toMatchObject({ code: 2, err: expect.stringContaining(UNKNOWN) });
    }
  });

  test('POL18: a dry run names a policy that would lose its keys, and the change does so once', async ({
    varve,
  }) => {
    const limit = 'policies set limit ^q max-length=100000 --priority 1';
    await varve('policies set safety ^q dead-letter-exchange= dead-letter-routing-key=s');

    expect((await varve(`${limit} --dry-run`)).err).toContain('both match the queue "q"');
    expect(JSON.parse((await varve(`${limit} --dry-run --json`)).out)).toMatchObject({
      warnings: [{ code: 'policy_shadowed' }],
    });
    expect((await varve(limit)).err.match(/both match/g)).toHaveLength(1);
  });
});

describe('on a terminal', () => {
  test.for([
    ['n\n', 1, 3],
    ['\n', 1, 3],
    ['y\n', 0, 1],
  ] as const)(
    'T37: the answer %j gives exit code %i',
    async ([answer, code, left], { varve, depth }) => {
      expect(await varve(SHORTEN, { ...TERMINAL, input: [answer] })).toMatchObject({
        code,
        err: expect.stringMatching(/2 messages.*\[y\/N\]/s),
      });
      expect(await depth()).toBe(left);
    },
  );

  test('T37: a loss that was not counted has a question too', async ({ url, varve, depth }) => {
    const uncounted = await withPreviews(url, async () =>
      Response.json({ removals: { resources: [], later: [], complete: false } }),
    );

    expect(
      await varve(`${SHORTEN} --url ${uncounted}`, { ...TERMINAL, input: ['n\n'] }),
    ).toMatchObject({
      code: 1,
      err: expect.stringMatching(/counting took too long.*\[y\/N\]/s),
    });
    expect(await depth()).toBe(3);
  });

  test('T37 T52: nothing asks with --yes, or if no message would go at once', async ({
    varve,
    depth,
  }) => {
    const stopping = { ...TERMINAL, input: ['n\n'] };

    expect(await varve('queues update q --max-length 3', stopping)).toMatchObject({
      code: 0,
      err: `varve: queue "q" ${LATER} (max_length)\n`,
    });
    expect(await varve(`${SHORTEN} --yes`, stopping)).toMatchObject({
      code: 0,
      err: `varve: ${LOSS}\n`,
    });
    expect(await depth()).toBe(1);
  });
});

describe('ambiguous units', () => {
  test.for([
    [
      'streams create new --max-age 6m',
      'max_age 6m means 6 minutes, the same as "6min"; if you meant months, write "6months"',
    ],
    ['streams update s --set delete_after=6m --yes', 'delete_after 6m means'],
    ['super-streams create new --partitions 1 --max-age 6m', 'max_age 6m means'],
    ['super-streams update ss --max-age 6m', 'max_age 6m means'],
    ['queues create new --expires 6m', 'expires 6m means'],
    ['queues update q --message-ttl 6m', 'message_ttl 6m means'],
    [
      'queues update q --backoff 1M',
      'backoff.base 1M means 1 month, the same as "1month"; if you meant minutes, write "1min"',
    ],
    ['groups create s g --set inactive_after=6m', 'inactive_after 6m means'],
    ['policies set p ^new max-age=6m', 'definition.max-age 6m means'],
  ] as const)(
    'T38: %s warns, but not when it is repeated',
    async ([command, warning], { varve }) => {
      expect(await varve(command)).toMatchObject({
        code: 0,
        err: expect.stringContaining(warning),
      });
      expect(await varve(command)).toMatchObject({
        code: 0,
        err: expect.not.stringContaining('means'),
      });
    },
  );

  test('T38: a spelling above the maximum is not suggested', async ({ varve }) => {
    const { err } = await varve('publish s a --delay 5000M');

    expect(err).toContain(
      '5000 months, which is above the maximum; if you meant minutes, write "5000min"',
    );
    expect(err).not.toContain('5000months');
  });

  test('T38: a delay in M warns, and other spellings do not', async ({ varve }) => {
    for (const command of ['publish s a --delay', 'schedules set r a --stream s --delay']) {
      expect(await varve(`${command} 30M`)).toMatchObject({
        code: 0,
        err: expect.stringContaining('means 30 months'),
      });
      for (const delay of ['30m', '30months'])
        expect(await varve(`${command} ${delay}`)).toMatchObject({ code: 0, err: '' });
    }
    for (const age of ['6min', '6M', '6months', '1h30m', '600000ms'])
      expect(await varve(`streams update s --max-age ${age}`)).toMatchObject({
        code: 0,
        err: expect.not.stringContaining('means'),
      });
    expect(await varve('groups create s g --lease 5m --backoff 1m -H max_age=6m')).toMatchObject({
      code: 0,
      err: '',
    });
  });

  test('T38: apply warns of a new value, also in an export', async ({ varve }) => {
    const document = file({
      streams: [
        { name: 'a', max_age: '6m' },
        { name: 'b', max_age: '6min' },
      ],
      groups: [{ stream: 'a', name: 'g', inactive_after: '7m' }],
      policies: [{ name: 'p', pattern: '^x', definition: { 'message-ttl': '8m' } }],
    });
    const warned = async (command: string, input: object): Promise<unknown> =>
      (await varve(command, input)).err.match(/(?<=warning: ).*(?= means)/g);
    const all = [
      'streams[0] ("a"): max_age 6m',
      'groups[0] ("g"): inactive_after 7m',
      'policies[0] ("p"): definition.message-ttl 8m',
    ];

    expect(await warned('apply -f - --dry-run', document)).toEqual(all);
    expect(await warned('apply -f -', document)).toEqual(all);
    expect(await warned('apply -f -', document)).toBeNull();

    const { out: exported } = await varve('export');
    const empty = await emptyService();
    expect(await warned(`apply -f - --url ${empty}`, { input: [exported] })).toContain(all[0]);
    expect(await warned('apply -f -', { input: [exported] })).toBeNull();
    expect(await warned('apply -f -', { input: [exported.replace('"7m"', '"9m"')] })).toEqual([
      'groups[0] ("g"): inactive_after 9m',
    ]);
  });
});

test('T61: a refusal that the preview did not announce is asked about too', async ({
  url,
  depth,
}) => {
  const removals = { resources: [], later: [], complete: true };
  const env = { VARVE_URL: await withPreviews(url, async () => Response.json({ removals })) };
  expect(await runCli(SHORTEN, { env })).toMatchObject({
    code: 2,
    err: expect.stringMatching(/"q" would lose about 2 .*add --yes/s),
  });
  expect(await runCli(SHORTEN, { env, ...TERMINAL, input: ['n\n'] })).toMatchObject({ code: 1 });
  expect(await depth()).toBe(3);
  expect(await runCli(SHORTEN, { env, ...TERMINAL, input: ['y\n'] })).toMatchObject({ code: 0 });
  expect(await depth()).toBe(1);
});

test('T61 GS4: apply and push set ask before a new group repeats deliveries', async ({
  url,
  varve,
}) => {
  const stream = connect({ url }).stream('s');
  await stream.group('old').create();
  await (await stream.group('old').receive({ member: 'm', max: 3 })).ack();
  await stream.group('old').push.set({ function: 'f' });
  const renamed = file({ groups: [{ stream: 's', name: 'new', push: { function: 'f' } }] });
  const refused = { code: 2, err: expect.stringMatching(/up to 3 .*"group:old".*add --yes/s) };

  expect(await varve('apply -f -', renamed)).toMatchObject(refused);
  await stream.group('new').create();
  expect(await varve('push set s new --to f')).toMatchObject(refused);
  expect(await varve('push set s new --to f --yes')).toMatchObject({ code: 0 });
});
