/** The typed readers of pages, and a consuming loop that ends at the tail. */
import { expect } from 'vitest';
import * as z from 'zod';
import { test } from '../../support/api-test.ts';
import { all, clientOf, interceptedFetch, offsets } from '../../support/client/client-api.ts';
import { storedOf } from '../../support/consumers/consumer-steps.ts';
import { publishEach, range, retained } from '../../support/read/read-steps.ts';

const schema = z.number().transform(async (count) => ({ count }));
const messagesOf = async (pages) => (await all(pages)).flatMap((page) => [...page.messages]);

test.for([
  ['pages', {}],
  ['consume', { name: 'c', stopWhenIdle: true }],
])(
  'C11: %s() applies the schema, and an error names the offset',
  async ([method, options], { api }) => {
    await clientOf(api)
      .stream('s')
      .publish([{ json: 7 }, { json: 'old' }], { create: true });

    const [good, bad] = await messagesOf(clientOf(api).stream('s', { schema })[method](options));

    expect(good.json()).toEqual({ count: 7 });
    expect(() => bad.json()).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('offset 1 of stream "s"'),
        details: { field: 'json', stream: 's', offset: 1 },
      }),
    );
  },
);

test('C11: validating a page does not count as handling it', async ({ api }) => {
  await retained(api, 0, 3);
  const abort = new AbortController();
  const options = { name: 'c', stopWhenIdle: true, signal: abort.signal };

  for await (const _ of clientOf(api).stream('s', { schema }).consume(options)) abort.abort();

  expect(await storedOf(api, 'c')).toBe('no_stored_offset');
});

test('C11: stopWhenIdle commits the last page, so that the next run repeats nothing', async ({
  api,
}) => {
  await retained(api, 0, 7);
  const stream = clientOf(api).stream('s');
  const run = async () =>
    offsets(await messagesOf(stream.consume({ name: 'c', pageMessages: 3, stopWhenIdle: true })));

  expect([await run(), await run()]).toEqual([range(0, 7), []]);
  await publishEach(api, 2);
  expect(await run()).toEqual([7, 8]);
});

test('C11: a duration in stopWhenIdle counts from the last message', async ({ api }) => {
  await retained(api, 0, 1);
  let nowMs = 0;
  let publishedMs = 0;
  // Sleeps pass at once, and timeouts never.
  const timer = {
    now: () => nowMs,
    after(ms, run) {
      if (ms < 5_000) {
        nowMs += ms;
        queueMicrotask(run);
      }
      return () => {};
    },
  };
  const fetch = interceptedFetch(api, async (_, number) => {
    if (number !== 3) return;
    await publishEach(api, 1);
    publishedMs = nowMs;
  });
  const stream = clientOf(api, { timer, fetch, polling: { mode: 'short' } }).stream('s');

  expect(offsets(await messagesOf(stream.consume({ name: 'c', stopWhenIdle: '3s' })))).toEqual([
    0, 1,
  ]);
  expect([nowMs - publishedMs, await storedOf(api, 'c')]).toEqual([3_000, 2]);
});

test('C11: a message prints its body, and names its offset if that is not JSON', async ({
  api,
}) => {
  const stream = clientOf(api).stream('s');
  const sent = [
    { json: { a: 1 }, key: 'k', headers: { h: 1 } },
    { text: 'hello' },
    { base64: '/w==' },
    { text: '9007199254740993', contentType: 'application/json' },
  ];
  await stream.publish(sent, { create: true });
  const messages = await all(stream.read());

  expect(JSON.parse(JSON.stringify(messages))).toMatchObject(
    sent.map((one, offset) => ({ ...one, offset })),
  );
  expect(() => messages[1].json()).toThrow(SyntaxError);
  expect(() => messages[1].json()).toThrow('at offset 1');
});

test.for([
  ['{"p":1.0,"2":[1e3,-0.0,0.10,1.5E-7]}', 'json'],
  ['"\\u00e9 \\" 9007199254740993"', 'json'],
  ['["\\\\",0.12345678901234567890]', 'text'],
  ['1e400', 'text'],
  ['1e-400', 'text'],
])('C11: the body %s prints as %s', async ([text, field], { api }) => {
  const stream = clientOf(api).stream('s');
  await stream.publish({ text, contentType: 'application/json' }, { create: true });
  const [message] = await all(stream.read());

  expect(Object.keys(JSON.parse(JSON.stringify(message)))).toContain(field);
});
