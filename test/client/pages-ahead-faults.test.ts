/** Compares a replay with a full scan, while changes and failures meet the pages that it has requested ahead. */
import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import type { Gap } from '../../lib/client/read/page.ts';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { saveSkipped } from '../../lib/stores/aws/read/skipped-ranges.ts';
import { repairTable } from '../../lib/stores/aws/restore/repair-table.ts';
import { parseSegmentObjectName } from '../../lib/stores/format/object-key.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { createApi, type LocalApi } from '../support/api.ts';
import { clientOf, fetchOf } from '../support/client/client-api.ts';
import { runs } from '../support/property-runs.ts';
import {
  addSegments,
  copyStores,
  emptyStores,
  openApi,
  type Stores,
} from '../support/read/packed-history.ts';
import { seededRandom } from '../support/seeded-random.ts';

const RESTORE_POINT = 90;
const TAIL = 200;

interface History {
  readonly stores: Stores;
  readonly sourceId: string;
  /** By offset. */
  readonly texts: readonly string[];
}

let original: History;
/** Has other messages from the restore point on. */
let restored: History;

beforeAll(async () => {
  const stores = emptyStores();
  const api = createApi({ store: 'aws', aws: stores });
  await addSegments(api, RESTORE_POINT / 10);
  const backup = await copyStores(stores);
  await addSegments(api, (TAIL - RESTORE_POINT) / 10, 'lost');
  original = await scan(api, stores);

  const parts = { clock: api.clock, random: createSystemRandom(), meter: createPrometheusMeter() };
  await Array.fromAsync(repairTable(createAwsContext({ ...backup, ...parts })));
  const later = createApi({ store: 'aws', aws: backup, startMs: api.clock.nowMs() + 1 });
  await addSegments(later, (TAIL - RESTORE_POINT) / 10, 'new');
  restored = await scan(later, backup);
  await Promise.all([api.close(), later.close()]);
});

/** Reads JSON pages, without the client. */
async function scan(api: LocalApi, stores: Stores): Promise<History> {
  const texts: string[] = [];
  for (;;) {
    const page = (await api.call(`GET /v1/streams/s/messages?from=${texts.length}`)).json();
    texts.push(...page.messages.map(({ text }) => text.trimEnd()));
    if (page.up_to_date) return { stores, sourceId: page.source_id, texts };
  }
}

const someOffset = fc.integer({ min: 0, max: TAIL - 1 });
const kindOf = (...kinds: string[]) => fc.record({ kind: fc.constantFrom(...kinds) });
const fault = fc.oneof(
  { weight: 4, arbitrary: kindOf('429', '503', 'cut', 'short page') },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('trim', 'lose'), at: someOffset }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('wrong offer'),
      ends: fc.array(fc.nat(TAIL + 20), { minLength: 1, maxLength: 12 }),
    }),
  },
  { weight: 3, arbitrary: kindOf('restore') },
  { weight: 1, arbitrary: kindOf('delete', 'recreate') },
);
const scenario = fc.record({
  seed: fc.nat(),
  pushInvocations: fc.constantFrom(100, 100, 2),
  from: fc.integer({ min: 0, max: 35 }),
  limit: fc.option(fc.integer({ min: 1, max: TAIL }), { nil: undefined, freq: 2 }),
  acceptsGaps: fc.boolean(),
  onFuture: fc.constantFrom('clamp', 'clamp', 'error'),
  /** Each strikes when the service has served that many requests. */
  faults: fc.array(fc.tuple(fc.integer({ min: 1, max: 18 }), fault), { maxLength: 6 }),
});

/** Serves requests in a random order, and changes the stream between them. */
async function startService({ seed, pushInvocations, faults }) {
  const random = seededRandom(seed);
  const stores = [await copyStores(original.stores), await copyStores(restored.stores)];
  const apis = stores.map((one) => openApi(one, pushInvocations));
  const state = { isRestored: false, isDeleted: false, served: 0, openMax: 0 };
  const missing = new Set<number>();
  const open = new Set<AbortSignal>();
  const current = () => Number(state.isRestored);

  async function change({ kind, at }): Promise<void> {
    const api = apis[current()];
    if (kind === 'restore') state.isRestored = true;
    if (kind === 'trim') {
      for (let offset = 0; offset < at; offset++) missing.add(offset);
      await api.call('POST /v1/streams/s/trim', { body: { before: at } });
    }
    if (kind === 'lose') await losePiece(stores[current()], at - (at % 10), missing);
    if (kind === 'delete' || kind === 'recreate') {
      state.isDeleted = true;
      await api.call('DELETE /v1/streams/s');
    }
    if (kind === 'recreate')
      await api.call('POST /v1/streams/s/messages?create=true', { body: 'x' });
  }

  async function serve(url: string, init: RequestInit): Promise<Response> {
    const number = state.served++;
    const due = faults.filter(([at]) => at === number).map(([, one]) => one);
    for (const one of due) await change(one);
    const has = (kind: string) => due.some((one) => one.kind === kind);
    if (has('cut')) throw new TypeError('fetch failed');
    if (has('429') || has('503')) return new Response('', { status: has('429') ? 429 : 503 });
    const sentUrl = new URL(url);
    if (has('short page')) sentUrl.searchParams.set('max_bytes', '200000');
    const response = await fetchOf(apis[current()])(sentUrl, init);
    const wrong = due.find(({ kind }) => kind === 'wrong offer');
    if (wrong) response.headers.set('varve-ahead', wrong.ends.slice(0, pushInvocations).join(','));
    return response;
  }

  async function dawdle(): Promise<void> {
    for (let turns = Math.floor(random() ** 3 * 60); turns > 0; turns--) await turn();
  }

  let last: Promise<unknown> = Promise.resolve();
  async function fetch(url: string, init: RequestInit): Promise<Response> {
    open.add(init.signal);
    init.signal.addEventListener('abort', () => open.delete(init.signal));
    state.openMax = Math.max(state.openMax, open.size);
    await dawdle();
    init.signal.throwIfAborted();
    const response = last.then(() => serve(url, init));
    last = response.catch(() => {});
    await last;
    await dawdle();
    return await response;
  }

  async function close(): Promise<void> {
    await last;
    await Promise.all(apis.map((api) => api.close()));
  }
  return { api: apis[0], fetch, state, missing, open, close };
}

async function losePiece({ objects }: Stores, first: number, missing: Set<number>): Promise<void> {
  const pieces = objects.names().filter((name) => parseSegmentObjectName(name)?.first === first);
  for (const name of pieces) {
    const { streamId, end } = parseSegmentObjectName(name);
    await saveSkipped(objects, streamId, { first, end, problem: 'missing' });
  }
  await objects.deleteMany(pieces);
  for (let offset = first; offset < first + 10; offset++) missing.add(offset);
}

/** Checks each gap and message when the caller gets it. */
function createChecker(from: number, missing: ReadonlySet<number>) {
  const seen = { next: from, count: 0, history: original, wentBack: false };
  let gap: Gap | undefined;
  return {
    seen,
    onGap(reported: Gap): void {
      expect(gap).toBeUndefined();
      gap = reported;
    },
    onPage({ sourceId, messages, next }): void {
      if (sourceId !== seen.history.sourceId) {
        expect(sourceId).toBe(restored.sourceId);
        seen.history = restored;
        seen.wentBack = seen.next > RESTORE_POINT;
        seen.next = Math.min(seen.next, RESTORE_POINT);
      }
      if (gap !== undefined) expect(gap.requested).toBe(seen.next);
      for (; seen.next < (gap?.firstAvailable ?? 0); seen.next++)
        expect(missing).toContain(seen.next);
      gap = undefined;
      for (const message of messages) {
        const expected = [seen.next, seen.history.texts[seen.next]];
        expect([message.offset, message.text().trimEnd()]).toEqual(expected);
        seen.next++;
        seen.count++;
      }
      expect(next).toBe(seen.next);
    },
  };
}

async function replay(given): Promise<string> {
  const { from, limit, acceptsGaps, onFuture, pushInvocations } = given;
  const { api, fetch, state, missing, open, close } = await startService(given);
  const { seen, onGap, onPage } = createChecker(from, missing);
  const warnings: string[] = [];
  const stream = clientOf(api, { fetch, onWarning: (text) => warnings.push(text) }).stream('s');
  let ending = 'complete';
  try {
    const pages = stream.pages({ from, limit, onFuture, ...(acceptsGaps && { onGap }) });
    for await (const page of pages) onPage(page);
  } catch (error) {
    if (error.name !== 'ClientError') throw error;
    ending = error.code;
  } finally {
    await close();
  }

  const mustGoBack = state.isRestored && seen.history === original && seen.next > RESTORE_POINT;
  const isPointTrimmed = mustGoBack && onFuture === 'clamp' && missing.has(RESTORE_POINT);
  // An error must be true of the very offset that the caller has reached, or must go back to.
  const isJustified = {
    complete: seen.count === limit || seen.next === TAIL,
    offset_trimmed: !acceptsGaps && (missing.has(seen.next) || isPointTrimmed),
    stream_restored: onFuture === 'error' && state.isRestored && seen.next > RESTORE_POINT,
    stream_not_found: state.isDeleted,
    stream_recreated: state.isDeleted,
  };
  expect(isJustified[ending], `${ending} at ${seen.next}`).toBe(true);
  expect(seen.count).toBeLessThanOrEqual(limit ?? Number.POSITIVE_INFINITY);
  expect(warnings.filter((text) => text.includes('restore'))).toHaveLength(Number(seen.wentBack));
  expect(state.openMax).toBeLessThanOrEqual(Math.min(pushInvocations, 8));
  expect(open.size).toBe(0);
  return seen.wentBack ? 'went back' : ending;
}

test('LR23 O16 O23: a replay equals a full scan through trims, losses, deletions, restores and failed requests', async () => {
  const endings = new Set<string>();
  await fc.assert(
    fc.asyncProperty(scenario, async (given) => {
      endings.add(await replay(given));
    }),
    { numRuns: runs(360) },
  );

  expect([...endings]).toEqual(expect.arrayContaining(['complete', 'went back', 'offset_trimmed']));
}, 300_000);

test('LR23 O16 O23: a replay that must go back to a trimmed restore point fails there', async () => {
  const faults = [
    [9, { kind: 'restore' }],
    [9, { kind: 'trim', at: RESTORE_POINT + 1 }],
  ];
  const given = { seed: 0, pushInvocations: 2, from: 10, onFuture: 'clamp', faults };

  expect(await replay(given)).toBe('offset_trimmed');
});
