/** Warnings about positions outside the stream, for reads and groups. */
import { expect, vi } from 'vitest';
import { READ_FORMATS } from '../../../lib/protocols/http/read/read-format.ts';
import { createCrossOrigin } from '../../../lib/protocols/http/shared/cross-origin.ts';
import openApi from '../../golden/openapi.json' with { type: 'json' };
import { inProcess, test } from '../../support/api-test.ts';
import { clientOf, offsets } from '../../support/client/client-api.ts';
import { whileTimePasses } from '../../support/groups/group-steps.ts';
import { S, steps, warned } from '../../support/input-steps.ts';
import { range, retained } from '../../support/read/read-steps.ts';

const G = `${S}/groups/g`;
const localTest = inProcess('its clock, log and store');
const FORMATS = [...READ_FORMATS.filter((format) => format !== 'json'), 'ndjson&follow=true'];

test.for(FORMATS)(
  'IN20: as=%s has the warnings of a JSON page in a header, and the same body',
  async (format, { api }) => {
    await retained(api, 1, 3);
    const query = 'from=ts:1990-01-02';
    const plain = await api.call(`GET ${S}/messages?as=${format}&limit=1`);
    const warning = await api.call(`GET ${S}/messages?as=${format}&limit=1&${query}`);

    expect(JSON.parse(warning.headers.get('varve-warnings'))).toEqual(
      (await steps(api).get(query)).warnings,
    );
    expect([warning.text, plain.headers.get('varve-warnings')]).toEqual([plain.text, null]);
  },
);

test('A6 IN20: a page of another origin can read every documented header', () => {
  const exposed = createCrossOrigin(['*']).responseHeaders('https://shop.example')[
    'access-control-expose-headers'
  ];

  expect(exposed.split(', ')).toEqual(
    expect.arrayContaining(['Varve-Warnings', ...Object.keys(openApi.components.headers)]),
  );
});

test.for([
  [20_261_229, 'offset_past_tail'],
  ['ts:2999-01-01T00:00:00Z', 'time_in_future'],
])('O19: a seek to %s succeeds, and says how to undo it', async ([from, code], { api }) => {
  await retained(api, 0, 10);
  const { call } = steps(api);
  await call(`PUT ${G}`, { start: 3 });
  await call(`POST ${G}/receive`, { max: 2 });

  const moved = await call(`POST ${G}/seek`, { from });

  expect([moved.next, ...warned(moved)]).toEqual([10, `${code} from`]);
  expect(moved.warnings[0].message).toMatch(/skips 7 messages.*seek to 3\b/);
  for (const meant of [3, 10, 'first', 'next', '1h', -99])
    expect(warned(await call(`POST ${G}/seek`, { from: meant }))).toEqual([]);
});

test.for([
  ['a retry in flight', {}, {}],
  ['a held message', { ordering: 'stream', onFailure: 'hold' }, { terminal: true }],
])('O19: undoing a seek restores %s', async ([, settings, rejection], { api }) => {
  await retained(api, 0, 4);
  const group = clientOf(api).stream('s').group('g');
  await group.declare({ start: 1, backoff: { base: 0 }, ...settings });
  const claim = await group.receive({ max: 2 });
  await claim.nack(claim.messages, rejection);
  await group.receive({ max: 1 });

  const { warnings } = await steps(api).call(`POST ${G}/seek`, { from: 99 });
  await group.seek(Number(/seek to (\d+)/.exec(warnings[0].message)[1]));

  const { messages } = await steps(api).call(`POST ${G}/receive`, { max: 9, keeps_order: true });
  expect(offsets(messages)).toEqual(range(1, 4));
});

test('O19: an offset that is no longer retained gets a warning', async ({ api }) => {
  await retained(api, 20, 30);
  const { call } = steps(api);
  const definitions = { groups: [{ stream: 's', name: 'h', start: 0 }] };

  for (const [field, response] of [
    ['start', await call(`PUT ${G}`, { start: 0 })],
    ['from', await call(`POST ${G}/seek`, { from: 0 })],
    ['from', await call(`GET ${S}/offsets?from=0`)],
    ['groups[0].start', await call('POST /v1/definitions?dry_run=true', definitions)],
    ['groups[0].start', await call('POST /v1/definitions', definitions)],
  ])
    expect(response.warnings).toEqual([
      { code: 'offset_trimmed', field, message: expect.stringMatching(/offset 20 .* 20 messages/) },
    ]);
  expect(warned(await call(`PUT ${G}`, { start: 0 }))).toEqual([]);
});

test.for(['start', 'seek'])(
  'O19: the %s of a super stream group can be undone in each partition',
  async (how, { api }) => {
    const warnings = [];
    const client = clientOf(api, { onWarning: (text) => warnings.push(text) });
    const clicks = client.superStream('clicks');
    await clicks.declare({ partitions: 2 });
    await clicks.publish(range(0, 20).map((json) => ({ json, key: `k${json}` })));
    const group = clicks.group('g');
    const isSeek: boolean = how === 'seek';

    await group.declare(isSeek ? {} : { start: 20 });
    if (isSeek) await group.seek(20);

    expect(warnings).toEqual([expect.stringContaining('skips 20 messages')]);
    for (const [, offset, stream] of warnings[0].matchAll(/to (\d+) on stream "(.*?)"/g))
      await client.stream(stream).group('g').seek(Number(offset));
    expect((await group.describe()).lag.messages).toBe(20);
  },
);

/** The warnings of each kind of request that takes a position. */
async function warningsAt(api, from) {
  const { call, get } = steps(api);
  await call(`DELETE ${G}`);
  const events = await api.open(`GET ${S}/messages?as=sse&from=${from}`);
  await events.body.cancel();
  const responses = [
    await call(`PUT ${G}`, { start: from }),
    await get(`consumer=c&from_default=${from}`),
    await call(`POST ${G}/seek`, { from }),
    await call(`GET ${S}/offsets?from=${from}`),
    await get(`from=${from}&on_gap=error&on_future=error`),
    { warnings: JSON.parse(events.headers.get('varve-warnings') ?? '[]') },
  ];
  return responses.flatMap(warned);
}

const everywhere = (code) =>
  ['start', 'from_default', 'from', 'from', 'from', 'from'].map((field) => `${code} ${field}`);

localTest('IN6: a time over a minute ahead gets a warning', async ({ api }) => {
  await retained(api, 0, 3);
  const limitMs = api.clock.nowMs() + 60_000;

  expect(await warningsAt(api, `ts:${limitMs}`)).toEqual([]);
  expect(await warningsAt(api, `ts:${limitMs + 1}`)).toEqual(everywhere('time_in_future'));
});

localTest('O8: a time gets a warning if messages since then may be deleted', async ({ api }) => {
  await retained(api, 0, 3);
  const stream = clientOf(api).stream('s');
  await api.clock.advance(5_000);
  await stream.publish({ json: 3 });
  expect(await warningsAt(api, '1h')).toEqual([]);

  for (const first of [2, 4]) {
    await stream.trim(first);
    expect(await warningsAt(api, '1h')).toEqual(everywhere('time_trimmed'));
    expect(await warningsAt(api, '1s')).toEqual([]);
    await api.clock.advance(5_000);
  }
});

localTest('O19: a repeated seek refers to the log, which has the first move', async ({ api }) => {
  await retained(api, 0, 10);
  const { call } = steps(api);
  await call(`PUT ${G}`, { start: 3 });

  await call(`POST ${G}/seek`, { from: 99 });
  const { warnings } = await call(`POST ${G}/seek`, { from: 99 });

  expect(warnings[0].message).toMatch(/group_moved.*seek to first/);
  expect(api.warnings).toEqual([
    { event: 'group_moved', stream: 's', group: 'g', previous: 3, next: 10 },
  ]);
});

localTest('O19: the offset that undoes a seek is that of its first attempt', async ({ api }) => {
  await retained(api, 0, 10);
  const { call } = steps(api);
  await call(`PUT ${G}`, { start: 3 });
  const { groups } = api.components;
  vi.spyOn(groups, 'seek').mockImplementationOnce(async (...request) => {
    await groups.seek(...request);
    return 'conflict';
  });

  const { warnings } = await whileTimePasses(api, call(`POST ${G}/seek`, { from: 99 }));

  expect(warnings[0].message).toContain('seek to 3');
});

test.for([
  [9_999, 'offset_past_tail'],
  ['ts:2999-01-01T00:00:00Z', 'time_in_future'],
])('O19: a repeated declaration at %s warns again', async ([start, code], { api }) => {
  await retained(api, 0, 10);
  const { call } = steps(api);
  await call(`PUT ${G}`, { start });

  const again = await call(`PUT ${G}`, { start });

  expect([again.clamped, ...warned(again)]).toEqual([undefined, `${code} start`]);
  expect(again.warnings[0].message).toMatch(/did not move.*seek to first/);
  expect(warned(await call(`PUT ${G}`, { start: 10 }))).toEqual([]);
});
