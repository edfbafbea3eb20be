/** Backward paging on both stores, against a list of what was published. */
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createApi } from '../../support/api.ts';
import { all, clientOf, offsets } from '../../support/client/client-api.ts';
import { runs } from '../../support/property-runs.ts';
import { offsetsOf, range, readPage } from '../../support/read/read-steps.ts';

const MIB = 1024 * 1024;
const HOUR_MS = 3_600_000;

const messageAt = (at) => ({
  key: at % 97 === 0 ? 'rare' : `k${at % 3}`,
  headers: { half: `h${Math.floor(at / 150) % 2}` },
  text: 'x'.repeat(at % 200),
});

const paging = fc.record({
  batches: fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 6 }),
  newest: fc.constantFrom(7, 50, 300),
  key: fc.constantFrom(undefined, 'k1', 'rare'),
  half: fc.constantFrom(undefined, 'h0'),
  from: fc.option(fc.nat(200), { nil: undefined }),
  bytes: fc.constantFrom(undefined, 3_000),
  /** What happens before each scan of the store. */
  events: fc.array(fc.constantFrom('publish', 'trim', 'pack', 'none'), { maxLength: 12 }),
});

const PAGERS = {
  async http(api, { newest, key, half, from, bytes }, before) {
    const filter = half && JSON.stringify({ half });
    const page = await readPage(api, { newest, key, filter, from, max_bytes: bytes, before });
    return { found: offsetsOf(page), before: page.previous };
  },
  async client(api, { newest, key, half, from, bytes }, before) {
    const selection = { ...(key && { key }), ...(half && { filter: { half } }) };
    const options = { ...selection, newest, from, pageBytes: bytes, before, onGap() {} };
    const found = offsets(await all(clientOf(api).stream('s').read(options)));
    return { found, before: found.length < newest ? undefined : found[0] };
  },
};

describe.each(['embedded', 'aws'])('on the %s store', (store) => {
  /** `beforeScan` runs in the middle of requests, and `scanned` counts the bytes that they load. */
  function openApi() {
    const probe = { beforeScan: async () => {}, scanned: 0 };
    const wrapLog = (log) => ({
      ...log,
      async scanChunks(bounds, filter) {
        await probe.beforeScan();
        const found = await log.scanChunks(bounds, filter);
        for (const { bytes } of found.chunks) probe.scanned += bytes;
        return found;
      },
    });
    const api = createApi({ store, wrapLog });
    return { api, probe, stream: clientOf(api).stream('s') };
  }

  async function pageWhileChanging(pager, plan) {
    const { api, probe, stream } = openApi();
    let [first, next] = [0, 0];
    const publish = (count) => {
      next += count;
      return stream.publish(range(next - count, next).map(messageAt));
    };
    const steps = {
      publish: () => publish(30),
      trim() {
        first = Math.min(first + 40, next);
        return stream.trim(first);
      },
      pack: () => api.clock.advance(25 * HOUR_MS).then(api.maintain),
      none() {},
    };
    await stream.declare({ segment_max_bytes: 65_536 });
    for (const count of plan.batches) await publish(count);
    await steps.pack();
    const end = next;
    const events = [...plan.events];
    probe.beforeScan = () => steps[events.shift() ?? 'none']();
    const seen = [];
    let before = end;
    do {
      const page = await pager(api, plan, before);
      expect(page.found.length).toBeLessThanOrEqual(plan.newest);
      seen.unshift(...page.found);
      ({ before } = page);
    } while (before !== undefined);
    await api.close();
    return { seen, first, end };
  }

  test.for(Object.entries(PAGERS))(
    'O25: paging over %s returns each message once, while publishes and retention go on',
    { timeout: 120_000 },
    async ([_, pager]) => {
      const property = fc.asyncProperty(paging, async (plan) => {
        const { seen, first, end } = await pageWhileChanging(pager, plan);
        const matching = range(Math.min(plan.from ?? 0, end), end).filter((at) => {
          const { key, headers } = messageAt(at);
          return key === (plan.key ?? key) && headers.half === (plan.half ?? headers.half);
        });
        const retained = (list) => list.filter((at) => at >= first);

        expect(retained(seen)).toEqual(retained(matching));
        expect(seen).toEqual(matching.filter((at) => seen.includes(at)));
      });
      await fc.assert(property, { numRuns: runs(75) });
    },
  );

  test('O25 F7: a request keeps to the scan limit, and an empty page moves the cursor', async () => {
    const { api, probe, stream } = openApi();
    onTestFinished(() => api.close());
    await stream.publish({ headers: { n: 1 }, text: 'wanted' }, { create: true });
    for (const _ of range(0, 120))
      await stream.publish({ headers: { n: 2 }, body: new Uint8Array(MIB / 2) });
    const pages = [];
    let before = 121;
    do {
      probe.scanned = 0;
      const page = await readPage(api, { newest: 1, filter: '{"n":1}', before });
      expect(probe.scanned).toBeLessThan(35 * MIB);
      expect(page.previous ?? 0).toBeLessThan(before);
      pages.push(offsetsOf(page));
      before = page.previous;
    } while (before !== undefined);

    expect(pages[0]).toEqual([]);
    expect(pages.flat()).toEqual([0]);
    expect(pages.length).toBeLessThan(6);
    expect(offsets(await all(stream.read({ newest: 2, filter: { n: 1 } })))).toEqual([0]);
  }, 120_000);
});
