import { describe, expect, test } from 'vitest';
import { loadPage, type PageQuery } from '../../lib/client/read/page.ts';
import { createTransport } from '../../lib/client/transport/transport.ts';
import { BlockBuilder } from '../../lib/stores/format/segments/block-builder.ts';
import { encodeFrameHeader, MESSAGES_TYPE } from '../../lib/wire/frame.ts';
import { encodeRecords } from '../../lib/wire/record.ts';
import { createPromptTimer } from '../support/client/client-timers.ts';
import { joined } from '../support/publish/publish-formats.ts';

const QUERY: PageQuery = {
  stream: 's',
  from: 5,
  streamId: undefined,
  onGap: 'continue',
  onFuture: 'clamp',
};

const frame = (base: number, count: number) => {
  const body = new Uint8Array(1);
  const records = encodeRecords(Array(count).fill({ body, contentType: 'text/plain' }));
  const position = { base, timestampMs: 7 };
  return joined(encodeFrameHeader({ count, records, position }), records);
};

const FACTS = {
  'content-type': MESSAGES_TYPE,
  'varve-next': '9',
  'varve-stream-id': 'id',
  'varve-resolved': '{"from":"5","offset":5,"why":"the offset asked for"}',
  'varve-up-to-date': 'true',
};

async function load(body: Uint8Array, facts: object = {}, query: Partial<PageQuery> = {}) {
  const transport = createTransport({
    url: 'http://127.0.0.1',
    fetch: async () =>
      new Response(new Uint8Array(body), { headers: Object.entries({ ...FACTS, ...facts }) }),
    headers: () => ({}),
    timeoutMs: 30_000,
    timer: createPromptTimer(),
  });
  const { signal } = new AbortController();
  const page = await loadPage(transport, { ...QUERY, ...query }, signal);
  const { messages, ...rest } = page;
  return { ...rest, offsets: [...messages].map(({ offset, timestamp }) => [offset, timestamp]) };
}

const whole = joined(frame(5, 3), frame(8, 1));

describe('a page', () => {
  test('O13 O15: exposes its messages and the next offset', async () => {
    expect(await load(whole)).toEqual({
      start: 5,
      count: 4,
      next: 9,
      cursor: expect.any(String),
      isUpToDate: true,
      streamId: 'id',
      offsets: [
        [5, 7],
        [6, 7],
        [7, 7],
        [8, 7],
      ],
    });
  });

  test('O5: starts after a gap', async () => {
    const gap = '{"requested":2,"first_available":5,"missing":3}';

    expect(await load(whole, { 'varve-gap': gap }, { from: 2 })).toMatchObject({
      start: 5,
      gap: { requested: 2, firstAvailable: 5, missing: 3 },
    });
  });

  test('O6: starts at the tail when it is clamped', async () => {
    const facts = {
      'varve-next': '5',
      'varve-clamped': 'true',
    };

    expect(await load(new Uint8Array(), facts, { from: 99 })).toMatchObject({ start: 5, count: 0 });
  });

  test.each<[what: string, body: Uint8Array, facts: object]>([
    ['truncated inside a frame', whole.slice(0, -1), {}],
    ['truncated between frames', frame(5, 3), {}],
    ['truncated before the first frame', new Uint8Array(), {}],
    ['without its first frame', frame(8, 1), {}],
    ['with a hole', joined(frame(5, 2), frame(8, 1)), {}],
    ['that skips a message', joined(frame(5, 2), frame(8, 2)), {}],
    ['with a corrupt record', joined(frame(5, 3), frame(8, 1).fill(0x7f, -14, -13)), {}],
    ['with a duplicate message', joined(frame(5, 3), frame(7, 2)), {}],
    ['from the wrong offset', frame(6, 3), { 'varve-resolved': '{"offset":6}' }],
    ['without Varve-Next', whole, { 'varve-next': '' }],
    ['with a fractional Varve-Next', whole, { 'varve-next': '9.5' }],
    ['with a Varve-Next beyond 2^53', whole, { 'varve-next': '99999999999999999' }],
    ['that is HTML', new TextEncoder().encode('<html>'), {}],
  ])('O13 O17: %s is rejected as retryable', async (_what, body, facts) => {
    await expect(load(body, facts)).rejects.toMatchObject({
      code: 'bad_answer',
      retryable: true,
      sideEffects: 'none',
    });
  });
});

describe('a page of blocks', () => {
  const body = new Uint8Array(1_000);
  const records = encodeRecords(Array(6).fill({ body, contentType: 'text/plain' }));
  const builder = new BlockBuilder(3);
  builder.add({ count: 6, records, bytes: 6_000, jsonChecked: false, timeMs: 7 });
  const { encoded } = builder.close();
  const framed = (block, base = 3) => {
    const position = { base, timestampMs: 7 };
    const header = encodeFrameHeader({ count: 9 - base, records: block, position, isBlock: true });
    return joined(header, block);
  };

  test('LR10: omits the messages before the requested position', async () => {
    const { count, offsets } = await load(framed(encoded));

    expect([count, offsets.map(([offset]) => offset)]).toEqual([4, [5, 6, 7, 8]]);
  });

  test.for([
    ['is not the one that its frame announces', framed(encoded, 4)],
    ['starts after the position', framed(encoded, 6)],
    ['is not valid zstd', framed(encoded.with(13, 0))],
  ])('LR10: is rejected if the block %s', async ([, page]) => {
    await expect(load(page)).rejects.toMatchObject({ code: 'bad_answer' });
  });
});
