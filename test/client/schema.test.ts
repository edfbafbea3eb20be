import { runInNewContext } from 'node:vm';
import { describe, expect, vi } from 'vitest';
import * as z from 'zod';
import { clientOf } from '../support/client/client-api.ts';
import { QUIET } from '../support/client/client-group-steps.ts';
import { groupTest } from '../support/groups/group-test.ts';
import { settle } from '../support/manual-clock.ts';
import { bearer, requireTokens } from '../support/tokens.ts';

const test = groupTest('embedded');
const schema = z.object({ id: z.string().transform(Number) });
const MIXED = [{ json: { id: '1' } }, { json: { id: 2 } }, { text: '{' }, { json: { id: '4' } }];

const WAYS = {
  work: (group, seen) => group.work((one) => seen.push(one.json()), { stopWhenIdle: true }),
  async claims(group, seen) {
    for await (const claim of group.claims({ max: 1 })) {
      await claim.ack();
      if (seen.push(claim.messages[0].json()) === 2) break;
    }
  },
  async receive(group, seen) {
    for (let claim = await group.receive(); claim; claim = await group.receive()) {
      seen.push(...claim.messages.map((one) => one.json()));
      await claim.ack();
    }
  },
};

test.for(Object.entries(WAYS))(
  'LR12: %s gives the schema’s output, and an invalid message is dead with its issues',
  async ([, consume], { api }) => {
    const onWarning = vi.fn();
    const stream = clientOf(api, { onWarning }).stream('s');
    await stream.publish(
      MIXED.map((one) => ({ ...one, key: 'k' })),
      { create: true },
    );
    const group = stream.group('g', { schema });
    await group.declare({ ...QUIET, ordering: 'key' });
    const seen: unknown[] = [];

    await consume(group, seen);

    expect(seen).toEqual([{ id: 1 }, { id: 4 }]);
    expect(await Array.fromAsync(group.deliveries())).toMatchObject([
      {
        offset: 1,
        status: 'dead',
        reason: expect.stringMatching(/^invalid payload: id: .*string/),
      },
      { offset: 2, status: 'dead', reason: 'invalid payload: the body is not JSON' },
    ]);
    expect(onWarning).toHaveBeenCalledTimes(2);
  },
);

test('LR12: a publish is validated, in order even if the validator is asynchronous', async ({
  api,
}) => {
  const client = clientOf(api);
  const slow = z.number().refine(async (n) => {
    if (n === 1) await settle();
    return n !== 2;
  });
  const publisher = client.stream('s').publisher({ create: true, schema: slow });
  const results = Promise.allSettled([1, 2, 3].map((json) => publisher.publish({ json })));
  await publisher.close();

  expect((await Array.fromAsync(client.stream('s').read())).map((one) => one.json())).toEqual([
    1, 3,
  ]);
  expect((await results)[1]).toMatchObject({ reason: { code: 'invalid_request' } });

  const queue = client.queue('q', { schema });
  await queue.declare();
  await expect(queue.publish(MIXED)).rejects.toThrow(/invalid payload: id/);
  await queue.publish(MIXED[0]);
  expect((await queue.get({ max: 9 })).map((one) => one.json())).toEqual([{ id: '1' }]);
  expect(() => client.queue('q', { schema: {} })).toThrow('Standard Schema');
});

test('LR12: an error names the index of its message in a batch', async ({ api }) => {
  const titles = Array.from({ length: 100 }, (_, index) => ({ json: index === 73 ? 1917 : 'A' }));
  const later = z.unknown().refine((title) => Promise.resolve(typeof title === 'string'));
  for (const validator of [z.string(), later]) {
    const stream = clientOf(api).stream('s', { schema: validator });
    await expect(stream.publish(titles)).rejects.toMatchObject({
      code: 'invalid_request',
      message: expect.stringMatching(/^invalid payload: .* \(at messages\[73\]\)$/),
      details: { field: 'json', index: 73 },
    });
    await expect(stream.publish(titles[73])).rejects.not.toThrow('messages[');
  }
  const large = [{ text: 'a' }, { text: 'a'.repeat(2 ** 20 + 1) }];
  await expect(clientOf(api).stream('s').publish(large)).rejects.toMatchObject({
    code: 'message_too_large',
    message: expect.stringContaining('messages[1]'),
  });
});

test('LR12: a message that was read is validated by its body', async ({ api }) => {
  const client = clientOf(api);
  await client.stream('s').publish(MIXED, { create: true });
  const [, invalid, text] = await Array.fromAsync(client.stream('s').read());
  const group = client.stream('s').group('g', { schema });
  await group.declare(QUIET);
  const [transformed] = (await group.receive({ max: 1 })).messages;
  const queue = client.queue('q', { schema });
  await queue.declare();

  for (const target of [queue, client.publisher({ stream: 's', schema })]) {
    await expect(target.publish(invalid)).rejects.toThrow('invalid payload: id');
    await expect(target.publish(text)).rejects.toThrow('the body is not JSON');
    await target.publish(transformed);
  }
  expect((await queue.get({ max: 9 })).map((one) => one.json())).toEqual([{ id: '1' }]);
});

test('LR12: a validator may return a promise of another realm', async ({ api }) => {
  const result = runInNewContext('Promise.resolve({ issues: [{ message: "too late" }] })');
  const queue = clientOf(api).queue('q', { schema: { '~standard': { validate: () => result } } });
  await queue.declare();

  await expect(queue.publish({ json: 1 })).rejects.toThrow('invalid payload: too late');
});

test('L2: a message’s delay can be a duration', async ({ api }) => {
  const stream = clientOf(api).stream('s');
  const delays = ['10m', '2D', '1h30m', 500];
  const { held } = await stream.publish(
    delays.map((delay) => ({ text: '', delay })),
    { create: true },
  );

  expect(held.map(({ due }) => due - api.clock.nowMs())).toEqual([
    600_000, 172_800_000, 5_400_000, 500,
  ]);
  for (const wrong of [{ delay: 'soon' }, { delay: '' }, { delay: 1, delayMs: 1 }])
    await expect(stream.publish({ text: '', ...wrong })).rejects.toMatchObject({
      details: { field: 'delay' },
    });
});

test('LR12: the schema of a stream serves its readers, groups and schedules', async ({ api }) => {
  const client = clientOf(api, { onWarning() {} });
  await client.stream('s').publish(MIXED, { create: true });
  const stream = client.stream('s', { schema });
  await stream.group('g').declare();
  const seen: unknown[] = [];

  await WAYS.work(stream.group('g'), seen);
  const [valid, invalid] = await Array.fromAsync(stream.read());
  const schedule = await stream.schedule('n').set({ every: '1h', message: MIXED[0] });

  expect([valid.json(), ...seen]).toEqual([{ id: 1 }, { id: 1 }, { id: 4 }]);
  expect(() => invalid.json()).toThrow('invalid payload: id');
  expect(schedule).toMatchObject({ stream: 's', message: MIXED[0] });
});

const numbered = z.object({ n: z.number() });
const VALIDATORS = {
  synchronous: numbered,
  asynchronous: {
    '~standard': {
      async validate(value) {
        if (value.n === 1) await settle();
        return numbered['~standard'].validate(value);
      },
    },
  },
};

describe.each(Object.entries(VALIDATORS))('a validator that is %s', (_, validator) => {
  const options = { schema: validator };
  const TARGETS = {
    stream: (client) => () => client.stream('s-0', options),
    queue: (client) => () => client.queue('q', options),
    'super stream': (client) => () => client.superStream('s', options),
    publisher(client) {
      const publisher = client.stream('s-0', options).publisher();
      return () => publisher;
    },
  };

  test.for(Object.keys(TARGETS))(
    'LR12: a %s stores a reused object as it was at each call, in call order',
    async (kind, { api }) => {
      const client = clientOf(api);
      await client.superStream('s').declare({ partitions: 1 });
      await client.queue('q').declare();
      const target = TARGETS[kind](client);
      const json = {};

      const results = await Promise.allSettled(
        [1, 'two', 3, Number.NaN].map((n) =>
          target().publish({ key: 'k', json: Object.assign(json, { n }) }),
        ),
      );

      const stored = [
        ...(await client.queue('q').get({ max: 9 })),
        ...(await Array.fromAsync(client.stream('s-0').read())),
      ];
      expect(stored.map((one) => one.json().n)).toEqual([1, 3]);
      expect(results.map(({ reason }) => reason?.details.field).join()).toBe(',json,,json');
    },
  );

  test('LR12: a schedule stores its message as it was at the call', async ({ api }) => {
    const queue = clientOf(api).queue('q', options);
    await queue.declare();
    const json = { n: 1 };

    const set = queue.schedule('n').set({ every: '1h', message: { json } });
    json.n = 2;

    expect((await set).message.json).toEqual({ n: 1 });
  });
});

test('LR12: a synchronous validator does not delay a publish', async ({ api }) => {
  const client = clientOf(api);
  await client.stream('s').declare();

  await Promise.all([
    client.stream('s', { schema: numbered }).publish({ json: { n: 1 } }),
    client.stream('s').publish({ json: { n: 2 } }),
  ]);

  const stored = await Array.fromAsync(client.stream('s').read());
  expect(stored.map((one) => one.json().n)).toEqual([1, 2]);
});

test('LR12: a validator gets a Date as it was given', async ({ api }) => {
  const queue = clientOf(api).queue('q', { schema: z.object({ times: z.array(z.date()) }) });
  await queue.declare();

  expect(await queue.publish({ json: { times: [new Date(0)] } })).toMatchObject({ stored: 1 });
});

test('LR12: the schedule of a queue refuses to act on that of another destination', async ({
  api,
}) => {
  const client = clientOf(api);
  const owner = client.queue('sms');
  const declaration = { every: '1h', message: { text: '' } };
  for (const one of [owner, client.queue('emails'), client.stream('log')]) await one.declare();
  await owner.schedule('x').set(declaration);

  for (const other of [client.queue('emails'), client.stream('log'), client.stream('sms')])
    for (const method of ['set', 'describe', 'pause', 'resume', 'delete'])
      await expect(
        other.schedule('x')[method](method === 'set' ? declaration : { ifExists: true }),
      ).rejects.toThrow('publishes to the queue sms');

  expect(await owner.schedule('x').pause()).toMatchObject({ queue: 'sms', paused: true });
  await owner.schedule('x').delete();
  await owner.schedule('x').delete({ ifExists: true });
});

test('LR12: the schedule of a queue needs no permission to read', async ({ api }) => {
  await clientOf(api).queue('q').declare();
  await requireTokens(api);
  const schedule = clientOf(api, { headers: await bearer('write:*/*') })
    .queue('q')
    .schedule('x');

  await schedule.set({ delay: '1h', message: { text: '' } });
  await expect(schedule.describe()).rejects.toMatchObject({ status: 403 });
  await schedule.delete();
});
