/** A read tells a plain loop why it makes no progress. */
import { expect, onTestFinished } from 'vitest';
import type { Warning } from '../../../lib/protocols/http/shared/warnings.ts';
import { type Api, createApi, type LocalApi } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { store, storedOf } from '../../support/consumers/consumer-steps.ts';
import { describeAnswer } from '../../support/http/described-answer.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { publishEach, queryText, read, readPage, retained } from '../../support/read/read-steps.ts';
import { warned } from '../../support/warning-steps.ts';

const clockTest = inProcess('its hand on the clock');
const STALE = { consumer: 'c', commit: 8, generation: 0 };
const IGNORED = { code: 'commit_ignored', field: 'generation' };

async function rewind(api: Api): Promise<void> {
  await retained(api, 0, 10);
  await store(api, 'c', 5);
  await store(api, 'c', 2);
}

test('C13: an ignored commit gets a warning, until the page’s generation is sent', async ({
  api,
}) => {
  await rewind(api);

  const page = await readPage(api, STALE);
  expect(page).toMatchObject({ resolved: { offset: 2 }, warnings: [IGNORED] });
  expect(await storedOf(api, 'c')).toBe(2);

  const current = { ...STALE, generation: page.generation };
  expect(await readPage(api, current)).not.toHaveProperty('warnings');
  expect(await readPage(api, current), 'a retry').not.toHaveProperty('warnings');
  expect(await storedOf(api, 'c')).toBe(8);
});

test.for([
  [{ as: 'ndjson' }, [IGNORED]],
  [{ as: 'text' }, [IGNORED]],
  [{ as: 'cloudevents' }, [IGNORED]],
  [{ as: 'sse' }, [IGNORED]],
  [{ as: 'ndjson', follow: 'true' }, [IGNORED]],
  [{ as: 'binary' }, []],
])('C13: an ignored commit with %j has the warnings %j', async ([format, expected], { api }) => {
  await rewind(api);

  const { status, headers } = await read(api, { ...STALE, ...format, limit: 1 });

  const warnings: Warning[] = JSON.parse(headers.get('varve-warnings') ?? '[]');
  expect({ status, warnings }).toMatchObject({ status: 200, warnings: expected });
});

test('C13: the other routes that commit warn too', async () => {
  const api = createApi({ store: 'aws' });
  onTestFinished(() => api.close());
  await rewind(api);
  const expected = ['commit_ignored generation'];

  expect(await warned(api, `GET ${STREAM}/offsets?${queryText(STALE)}`)).toEqual(expected);
  expect(await warned(api, `POST ${STREAM}/read`, STALE)).toEqual(expected);
  expect(await warned(api, `POST ${STREAM}/read-plan`, STALE)).toEqual(expected);
});

/** Returns a time after the second of three messages with the key `a`. */
async function publishAroundTime(api: LocalApi): Promise<number> {
  await createStream(api);
  for (const body of ['early', 'early', 'late']) {
    await api.clock.advance(1_000);
    await api.call(`POST ${STREAM}/messages?key=a`, { body });
  }
  return api.clock.nowMs();
}

clockTest.for([{}, { key: 'a' }])(
  'LR25: only the last page of a time range has until_reached, with %j',
  async (filter, { api }) => {
    const query = { ...filter, until: await publishAroundTime(api) };

    const first = await read(api, { ...query, limit: 1 });
    const last = await read(api, { ...query, from: 1 });

    expect(first.json()).not.toHaveProperty('until_reached');
    expect(first.headers.has('varve-until-reached')).toBe(false);
    expect(last.json()).toMatchObject({ next: 2, until_reached: true, up_to_date: false });
    expect(last.json()).toMatchObject({ poll_after_ms: 0 });
    expect(describeAnswer(`GET ${STREAM}/messages`, last).faults).toEqual([]);
    expect(await readPage(api, { ...query, from: 2, wait: 20 })).toMatchObject({
      messages: [],
      until_reached: true,
      poll_after_ms: 1_000,
    });
  },
);

clockTest.for(['json', 'ndjson', 'text', 'binary', 'cloudevents'])(
  'LR25: a %s page has Varve-Until-Reached',
  async (as, { api }) => {
    const { headers } = await read(api, { as, until: await publishAroundTime(api) });

    expect(headers.get('varve-until-reached')).toBe('true');
  },
);

clockTest('LR25: a page at the tail reaches until two minutes after that time', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 2);
  const until = api.clock.nowMs() + 5_000;

  await api.clock.advance(5_000 + 119_999);
  expect(await readPage(api, { until })).not.toHaveProperty('until_reached');

  await api.clock.advance(1);
  expect(await readPage(api, { until })).toMatchObject({ up_to_date: true, until_reached: true });
  expect(await readPage(api, { until, limit: 1 })).not.toHaveProperty('until_reached');
});

test('LR25: a loop pauses, and does not stop, while a publish from before until is in flight', async () => {
  const arrived = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  const api = createApi({
    wrapLog: (log) => ({
      ...log,
      async commit(appends) {
        arrived.resolve();
        await released.promise;
        return await log.commit(appends);
      },
    }),
  });
  onTestFinished(() => api.close());
  await createStream(api);
  const publishing = publishEach(api, 1);
  await arrived.promise;
  await api.clock.advance(1_000);
  const query = { until: api.clock.nowMs(), wait: 20 };

  const early = await readPage(api, query);
  released.resolve();
  await publishing;

  expect(await readPage(api, query)).toMatchObject({ messages: [{ offset: 0 }] });
  expect(early).toMatchObject({ messages: [], up_to_date: true, poll_after_ms: 1_000 });
  expect(early).not.toHaveProperty('until_reached');
});
