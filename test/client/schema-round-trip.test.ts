import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, vi } from 'vitest';
import * as z from 'zod';
import { clientOf } from '../support/client/client-api.ts';
import { groupTest } from '../support/groups/group-test.ts';

const test = groupTest('embedded');
const at = new Date(1_000);
const text = at.toJSON();

const LIBRARIES = {
  zod: {
    bare: z.date(),
    nested: z.object({ times: z.array(z.date()), text: z.string() }),
    union: z.union([z.object({ at: z.date(), text: z.string() }), z.object({ n: z.number() })]),
    link: z.object({ link: z.instanceof(URL) }),
  },
  valibot: {
    bare: v.date(),
    nested: v.config(v.objectAsync({ times: v.array(v.date()), text: v.string() }), {
      abortEarly: true,
    }),
    union: v.union([v.object({ at: v.date(), text: v.string() }), v.object({ n: v.number() })]),
    link: v.object({ link: v.instance(URL) }),
  },
  arktype: {
    bare: type('Date'),
    nested: type({ times: 'Date[]', text: 'string' }),
    union: type({ at: 'Date', text: 'string' }).or({ n: 'number' }),
    link: type({ link: type.instanceOf(URL) }),
  },
};
const VALUES = { bare: at, nested: { times: new Array(30).fill(at), text }, union: { at, text } };

async function declared(api, schema) {
  const onWarning = vi.fn();
  const client = clientOf(api, { onWarning });
  const queue = client.queue('q', { schema });
  const stream = client.stream('s', { schema });
  await queue.declare({ backoff: { base: '1m' } });
  await stream.declare();
  return { client, queue, stream, onWarning };
}

describe.each(Object.entries(LIBRARIES))('%s', (_, schemas) => {
  test.for(Object.entries(VALUES))(
    'LR12: a %s date is read, republished and handled',
    async ([shape, json], { api }) => {
      const { queue, stream, onWarning } = await declared(api, schemas[shape]);
      await stream.publish({ json });
      const [read] = await Array.fromAsync(stream.read());
      const seen = [read.json()];

      await queue.publish(read);
      await queue.work((job) => seen.push(job.json()), { stopWhenIdle: true });

      expect(seen).toEqual([json, json]);
      expect(onWarning).not.toHaveBeenCalled();
    },
  );

  test('LR12: a value that readers will reject is stored, with one warning', async ({ api }) => {
    const ways = [
      (stream, message) => stream.publish([message, message]),
      (stream, message) => stream.publisher().publish(message),
      (stream, message) => stream.schedule('n').set({ every: '1h', message }),
    ];
    for (const send of ways) {
      const { stream, onWarning } = await declared(api, schemas.link);

      await send(stream, { json: { link: new URL('http://127.0.0.1') } });

      expect(onWarning.mock.calls).toEqual([[expect.stringContaining('JSON changes json.link')]]);
    }
  });
});

test('LR12: a publish names the values that JSON loses', async ({ api }) => {
  const { queue, onWarning } = await declared(api, z.any());

  await queue.publish({ json: { at, tags: new Set([1]), rates: [Number.NaN] } });

  expect(onWarning.mock.calls).toEqual([
    [expect.stringContaining('carry json.tags, json.rates[],')],
  ]);
});

test('LR14: a schedule with a date accepts its description', async ({ api }) => {
  const { queue } = await declared(api, z.object({ at: z.date() }));
  const described = await queue.schedule('n').set({ every: '1h', message: { json: { at } } });

  expect((await queue.schedule('n').set(described)).message.json).toEqual({ at: text });
});

test('LR12: only the exact form of a Date is restored', async ({ api }) => {
  const { client, stream } = await declared(api, z.array(z.date()));
  await client.stream('s').publish({ json: [text, '2026-02-30T00:00:00.000Z', '2026-01-01'] });

  const [read] = await Array.fromAsync(stream.read());

  expect(() => read.json()).toThrow(/^invalid payload: 1: .*; 2: /);
});

const hostOf = (link) => new URL(link).host;

test.for([
  ['zod', z.string().transform(hostOf)],
  ['valibot', v.pipe(v.string(), v.transform(hostOf))],
  ['arktype', type('string').pipe(hostOf)],
])('LR12: what a validator of %s throws concerns one message', async ([, schema], { api }) => {
  const { client, queue, stream, onWarning } = await declared(api, schema);
  const messages = ['http://a', 'nope', 'http://c'].map((json) => ({ json }));
  await client.stream('s').publish(messages);
  await client.queue('q').publish(messages);

  const read = await Array.fromAsync(stream.read());
  const claim = await queue.receive({ max: 3 });
  await claim.ack();

  expect(() => read[1].json()).toThrow('the schema threw at offset 1 of stream "s": Invalid URL');
  expect([read[2], ...claim.messages].map((one) => one.json())).toEqual(['c', 'a', 'c']);
  expect(await queue.describe()).toMatchObject({ retrying: 1, unacknowledged: 0 });
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining('offset 1'), expect.any(Error)]]);
});

test('LR12: an asynchronous refinement of zod that throws leaves no unhandled rejection', async ({
  api,
}) => {
  const lookUp = vi.fn().mockRejectedValue(new Error('no database'));
  const { client, stream } = await declared(api, z.string().refine(lookUp));
  await client.stream('s').publish({ json: 'a' });

  const [read] = await Array.fromAsync(stream.read());

  expect(() => read.json()).toThrow('no database');
  expect(lookUp).toHaveBeenCalledOnce();
});
