/** `follow=true` streams lines: first the stored messages, then each new one. */
import { describe, expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { settle } from '../../support/manual-clock.ts';
import { createStream, publish, STREAM, texts, told } from '../../support/publish/publish-steps.ts';
import { createLineReader, type LineReader } from '../../support/read/line-reader.ts';
import { type Query, queryText, range, read, trim } from '../../support/read/read-steps.ts';

const localTest = inProcess('its hand on the clock');
const pulledTest = inProcess('nothing between it and the API');

async function follow(api: Api, query: Query) {
  const response = await api.open(
    `GET ${STREAM}/messages?${queryText({ follow: 'true', ...query })}`,
  );
  if (response.status !== 200) throw new Error(`no lines: ${await response.text()}`);
  return { ...createLineReader(response), headers: response.headers };
}

async function linesOf(reader: LineReader, count: number): Promise<readonly unknown[]> {
  const lines: unknown[] = [];
  while (lines.length < count) lines.push(await reader.line());
  return lines;
}

test('LR3: text sends each body as a line immediately', async ({ api }) => {
  await createStream(api);
  await publish(api, texts('a', 'b'));
  const lines = await follow(api, { as: 'text' });
  expect(await linesOf(lines, 2)).toEqual(['a', 'b']);
  for (const text of ['c', 'd']) {
    const next = lines.line();
    await publish(api, texts(text));
    expect(await next).toBe(text);
  }
});

test('LR3: ndjson sends message objects', async ({ api }) => {
  await createStream(api);
  await publish(api, texts('a'));
  const lines = await follow(api, { as: 'ndjson', from: 'first' });
  const first = await lines.line();
  const next = lines.line();
  await publish(api, [{ text: 'b\nc' }]);

  expect([first, await next].map((line) => JSON.parse(line ?? ''))).toEqual([
    { offset: 0, timestamp: api.timeNow(), text: 'a' },
    {
      offset: 1,
      timestamp: api.timeNow(),
      base64: btoa('b\nc'),
      content_type: 'text/plain; charset=utf-8',
    },
  ]);
});

test('LR3: reports its start position in response headers', async ({ api }) => {
  await createStream(api);
  await publish(api, texts('a', 'b'));
  const { headers } = await follow(api, { as: 'text', from: 1 });

  expect(headers.get('content-type')).toBe('text/plain; charset=utf-8');
  expect(headers.get('cache-control')).toBe('no-store');
  expect(headers.get('varve-next')).toBe('2');
  expect(JSON.parse(headers.get('varve-resolved') ?? '')).toMatchObject({ offset: 1 });
});

localTest('LR3: sends no line for a ping', async ({ api }) => {
  await createStream(api);
  const lines = await follow(api, { as: 'text' });
  const next = lines.line();
  await settle();
  for (const _minute of range(0, 4)) await api.clock.advance(15_000);
  await publish(api, texts('a'));

  expect(await next).toBe('a');
});

describe('the response ends', () => {
  localTest.for<[string, Query, readonly string[]]>([
    ['at limit', { limit: 2 }, ['a', 'b']],
    ['at max_bytes', { max_bytes: 3 }, ['a', 'b', 'c']],
    ['at an until in the past', { until: 1_795_946_400_001 }, ['a', 'b', 'c', 'd']],
  ])('LR3 LR4: %s', async ([, query, expected], { api }) => {
    await createStream(api);
    await publish(api, texts('a', 'b', 'c', 'd'));
    await api.clock.advance(1);
    const lines = await follow(api, { as: 'text', ...query });

    expect(await linesOf(lines, expected.length + 1)).toEqual([...expected, undefined]);
  });

  pulledTest('LR3 T11: before a gap, which the next request reports', async ({ api }) => {
    await createStream(api);
    await publish(api, texts('a', 'b'));
    const lines = await follow(api, { as: 'text' });
    await linesOf(lines, 2);
    await publish(api, texts('c', 'd'));
    await trim(api, 3);

    expect(await lines.line()).toBeUndefined();
    expect((await follow(api, { as: 'text', from: 2 })).headers.get('varve-gap')).toBe(
      '{"requested":2,"first_available":3,"missing":1}',
    );
  });

  test('LR3 O5: but not at an initial gap that its headers report', async ({ api }) => {
    await createStream(api);
    await publish(api, texts('a', 'b', 'c'));
    await trim(api, 2);
    const lines = await follow(api, { as: 'text', from: 0 });

    expect(lines.headers.get('varve-gap')).toBe('{"requested":0,"first_available":2,"missing":2}');
    expect(await lines.line()).toBe('c');
  });
});

describe('follow is rejected', () => {
  test.for(['as=json', 'as=binary', ''])(
    'for %j, which is not line-based',
    async (format, { api }) => {
      await createStream(api);
      const response = await api.call(`GET ${STREAM}/messages?follow=true&${format}`);

      expect(told(response)).toMatchObject({
        status: 400,
        code: 'invalid_request',
        field: 'follow',
      });
    },
  );

  test('O5: below first with on_gap=error', async ({ api }) => {
    await createStream(api);
    await publish(api, texts('a', 'b'));
    await trim(api, 1);
    const response = await read(api, { follow: 'true', as: 'text', from: 0, on_gap: 'error' });

    expect(told(response)).toMatchObject({ status: 410, code: 'offset_trimmed' });
  });
});

test('LR3: follow=false returns a page, and an event stream accepts follow=true', async ({
  api,
}) => {
  await createStream(api);
  await publish(api, texts('a'));

  expect((await read(api, { follow: 'false', as: 'text' })).text).toBe('a\n');
  const events = await read(api, { follow: 'true', as: 'sse', limit: 1 });
  expect(events.headers.get('content-type')).toBe('text/event-stream; charset=utf-8');
});
