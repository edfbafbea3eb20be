/** A publish stores no field that its schema would hide from readers. */
import * as v from 'valibot';
import { expect } from 'vitest';
import * as z from 'zod';
import { clientOf } from '../support/client/client-api.ts';
import { groupTest } from '../support/groups/group-test.ts';

const test = groupTest('embedded');
const user = z.object({ name: z.string() });
const LEAK = { name: 'Ada', password: 'hush' };

const hasTags = (value: z.ZodType, above = 0) =>
  z
    .object({ tags: z.record(z.string(), value) })
    .transform(({ tags }) => ({ has: Object.keys(tags).length > above }));

/** Like `Date.now`, it moves on only at some calls. */
function slowClock(): () => number {
  let calls = 0;
  return () => Math.floor(calls++ / 3);
}

test.for([
  ['zod', user, LEAK, 'json.password'],
  ['Valibot', v.object({ name: v.string() }), LEAK, 'json.password'],
  ['an asynchronous schema', v.objectAsync({ name: v.string() }), LEAK, 'json.password'],
  [
    'a list',
    z.object({ all: z.array(user) }),
    { all: [{ name: 'Bo' }, LEAK] },
    'json.all[].password',
  ],
  [
    'a union whose older version matches first',
    z.union([user, user.extend({ age: z.number() })]),
    { name: 'Ada', age: 36 },
    'json.age',
  ],
  ['a schema with a date', z.object({ at: z.date() }), { at: new Date(0), by: 'Ada' }, 'json.by'],
  [
    'a random default',
    user.extend({ id: z.string().default(() => crypto.randomUUID()) }),
    LEAK,
    'json.password',
  ],
  [
    'a default that changes during the probes',
    user.extend({ at: z.number().default(slowClock()) }),
    LEAK,
    'json.password',
  ],
  [
    'a transform that reads a nested object',
    z.object({ user }).transform((all) => all.user.name),
    { user: LEAK },
    'json.user.password',
  ],
  [
    'a transform that counts a list',
    z.array(user).transform((all) => ({ count: all.length })),
    [LEAK],
    'json[].password',
  ],
  [
    'declared fields that stand in for each other',
    z
      .object({ a: z.unknown().optional(), b: z.unknown().optional() })
      .transform((all) => 'a' in all || 'b' in all),
    { a: 1, b: 2, password: 'hush' },
    'json.password',
  ],
  [
    'a nested object that may be empty',
    v.pipe(
      v.object({ user: v.object({ name: v.optional(v.string()) }) }),
      v.transform((all) => ({ name: all.user.name })),
    ),
    { user: { password: 'hush' } },
    'json.user.password',
  ],
  [
    'a nested object with a fallback',
    z.object({ user: user.catch({ name: '' }) }).transform((all) => all.user.name),
    { user: LEAK },
    'json.user.password',
  ],
] as const)(
  'IN64 IN70: with %s, a dropped field is refused',
  async ([, schema, json, path], { api }) => {
    const client = clientOf(api);
    const [stream, queue] = [client.stream('s', { schema }), client.queue('q', { schema })];
    await stream.declare();
    await queue.declare();

    for (const target of [stream, queue, stream.publisher()])
      await expect(target.publish({ json })).rejects.toThrow(`${path} would be stored`);

    expect(await Array.fromAsync(stream.read())).toEqual([]);
    expect(await queue.describe()).toMatchObject({ depth: 0 });
  },
);

test.for([
  ['keeps unknown fields', z.looseObject({ name: z.string() }), LEAK],
  ['renames a field', user.transform(({ name }) => ({ title: name })), { name: 'Ada' }],
  [
    'renames a field that has its default',
    z.object({ n: z.number().default(1) }).transform(({ n }) => ({ count: n })),
    { n: 1 },
  ],
  [
    'flattens an object, beside a random default',
    z
      .object({ user, id: z.string().default(() => crypto.randomUUID()) })
      .transform(({ user: { name }, id }) => ({ name, id })),
    { user: { name: 'Ada' } },
  ],
  [
    'moves unknown fields',
    z.object({ data: z.unknown() }).transform(({ data }) => ({ payload: data })),
    { data: { a: { b: 1 }, c: [{ d: null }] } },
  ],
  [
    'makes a map',
    z.record(z.string(), z.number()).transform((all) => new Map(Object.entries(all))),
    { a: 1 },
  ],
  ['asks whether a record has numbers', hasTags(z.number()), { tags: { a: 1, b: 2 } }],
  ['asks whether a record has entries', hasTags(z.unknown()), { tags: { a: 1, b: 2 } }],
  ['asks for several entries', hasTags(z.unknown(), 1), { tags: { a: 1, b: 2, c: 3 } }],
  ['counts nested entries', hasTags(z.unknown()), { tags: { a: { x: 1 }, b: [{ y: 2 }] } }],
  [
    'counts more entries than are examined',
    hasTags(z.unknown()),
    { tags: Object.fromEntries(Array.from({ length: 150 }, (_, at) => [`t${at}`, at])) },
  ],
] as const)('IN64: a schema that %s accepts the payload', async ([, schema, json], { api }) => {
  const client = clientOf(api);

  await client.stream('s', { schema }).publish({ json }, { create: true });

  const [stored] = await Array.fromAsync(client.stream('s').read());
  expect(stored.json()).toEqual(json);
});

test.for([0.5, 0.1])(
  'IN70: a default that has its other value with a chance of %d lets no field through',
  async (chance, { api }) => {
    let seed = 1;
    const toss = (): boolean => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed / 2_147_483_647 < chance;
    };
    const schema = user.extend({ variant: z.boolean().default(toss) });
    const stream = clientOf(api).stream('s', { schema });
    await stream.declare();

    for (let count = 0; count < 200; count++)
      await expect(stream.publish({ json: LEAK })).rejects.toThrow('json.password would be stored');
  },
);

test('IN64: a message that was read is published unchanged', async ({ api }) => {
  const client = clientOf(api);
  await client.stream('s').publish({ json: LEAK }, { create: true });
  const [read] = await Array.fromAsync(client.stream('s').read());

  await client.stream('copy', { schema: user }).publish(read, { create: true });

  const [copy] = await Array.fromAsync(client.stream('copy').read());
  expect(copy.json()).toEqual(LEAK);
});
