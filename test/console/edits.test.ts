/** The console's edits against the service, for generated settings in every spelling (SPEC CF8). */
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { expect } from 'vitest';
import type { Client } from '../../lib/client/connect.ts';
import { type Change, saveAsking } from '../../lib/console/editing/consent.ts';
import { changeOf, policyEdit, settingsEdit, targetEdit } from '../../lib/console/editing/edits.ts';
import { saveSchedule, scheduleTexts } from '../../lib/console/editing/schedule-edit.ts';
import { type Field, operationFields, textsOf } from '../../lib/console/editing/schema-fields.ts';
import { parseDuration } from '../../lib/core/values/duration.ts';
import { isFields } from '../../lib/wire/fields.ts';
import { inProcess } from '../support/api-test.ts';
import { clientOf, interceptedFetch } from '../support/client/client-api.ts';
import { runs } from '../support/property-runs.ts';

const test = inProcess('thousands of requests');

const DURATIONS = ['90s', 61_001, '2min', '5m', '1h', '0.5h', '3 hours'];
const SIZES = [5_000_000, '1GB', '16MiB'];
/** By the last part of a field's name, in snake case. */
const VALUES = {
  filter: ['north', ['a,b', 'c'], { region: 'eu', n: [1, 2.5] }],
  routing_key_globs: [['a.*', 'b'], ['a, b'], []],
  dead_letter_exchange: ['', 'amq.default', 'dlx'],
  dead_letter_routing_key: ['failed', ' padded ', '10', 'two\nlines'],
  pattern: ['^none', '', ' none$'],
  apply_to: ['all', 'queues,streams'],
  factor: [1, 2, 1.5],
  jitter: [0, 0.25],
  timeout: ['90s', 1_001, '2min'],
  batch_window: ['1s', 250],
  max_attempts: [1, 4, 9],
};

function valuesOf({ name, types, choices }: Field): readonly unknown[] {
  const own = name.replace(/.*\./, '').replaceAll('-', '_');
  if (own in VALUES) return VALUES[own];
  if (types.includes('boolean')) return [true, false];
  if (choices) return choices;
  if (own.endsWith('bytes')) return SIZES;
  if (!types.includes('integer')) return ['failed', 'other'];
  return types.includes('string') ? DURATIONS : [1, 7, 50];
}

/** A few of the fields, each with one of its values or null. A policy's keys get either spelling. */
function settingsOf(fields: readonly Field[]): fc.Arbitrary<object> {
  const entry = fc
    .constantFrom(...fields)
    .chain((field) =>
      fc.tuple(fc.constant(field.name), fc.constantFrom(...valuesOf(field), null), fc.boolean()),
    );
  const entries = fc.uniqueArray(entry, { selector: ([name]) => name, minLength: 2, maxLength: 7 });
  return entries.map((all) => {
    const settings = {};
    for (const [name, value, hasUnderscores] of all) {
      const path = (hasUnderscores ? name.replaceAll('-', '_') : name).split('.');
      const parent = path.slice(0, -1).reduce((one, key) => (one[key] ??= {}), settings);
      parent[path.at(-1)] = value;
    }
    return settings;
  });
}

function leaves(value: unknown, path = ''): [string, unknown][] {
  if (!isFields(value) || path === 'filter') return [[path, value]];
  return Object.entries(value).flatMap(([key, one]) => leaves(one, path ? `${path}.${key}` : key));
}

function differences(before: object, after: object): string[] {
  const [old, now] = [before, after].map((one) => new Map(leaves(one)));
  const names = new Set([...old.keys(), ...now.keys()]);
  return [...names].filter((name) => !isDeepStrictEqual(old.get(name), now.get(name)));
}

/** What the API itself changes with a field. */
const IMPLIED = {
  max_attempts: /^delivery_limit$/,
  dead_letter_queue: /^dead_letter_(?:exchange|routing_key)$/,
  max_in_flight_per_key: /^fairness$/,
  'rate_per_key.messages': /^fairness$/,
  format: /^batch_(?:size|window)$/,
};

/** An object that is created or removed has the defaults of its other fields. A cap gives way to a base that exceeds it. */
function mayChange(field: string, name: string, [before, after]: object[]): boolean {
  if (name === field || IMPLIED[field]?.test(name)) return true;
  const [setting] = field.split('.');
  if (!before[setting] || !after[setting]) return name.split('.')[0] === setting;
  if (field !== 'backoff.base' || name !== 'backoff.cap') return false;
  return parseDuration(after['backoff'].base).ms > parseDuration(before['backoff'].cap).ms;
}

function withSettings(operation: string, open: (varve: Client, name: string) => object, base = {}) {
  return {
    operation,
    omit: ['type', 'max_priority', 'delivery_limit'],
    path: (name: string) =>
      operation.replace(/^\w+ /, '').replace('{stream}/', 'orders/').replace(/\{.*/, name),
    base,
    stored: ({ settings }) => settings,
    edit: (varve, name, { settings }) => settingsEdit(open(varve, name), settings),
  };
}

function policies(section: string, open: 'policy' | 'operatorPolicy') {
  return {
    operation: `put ${section}/{policy}`,
    omit: [],
    path: (name: string) => `${section}/${name}`,
    base: { pattern: '^none', definition: {} },
    stored: ({ rollout: _, ...policy }) => policy,
    edit: (varve, _, policy) => policyEdit(varve[open], policy),
  };
}

const KINDS = {
  stream: withSettings('patch streams/{stream}', (varve, name) => varve.stream(name)),
  queue: withSettings('patch queues/{queue}', (varve, name) => varve.queue(name)),
  'super stream': withSettings(
    'patch super-streams/{super_stream}',
    (varve, name) => varve.superStream(name),
    { partitions: 1 },
  ),
  group: withSettings('patch streams/{stream}/groups/{group}', (varve, name) =>
    varve.group({ stream: 'orders', name }),
  ),
  policy: policies('policies', 'policy'),
  'operator policy': policies('operator-policies', 'operatorPolicy'),
  'push target': {
    operation: 'patch queues/{queue}/push',
    omit: ['paused', 'url', 'function', 'secrets', 'authorization', 'headers'],
    path: () => 'queues/pushed/push',
    base: { url: 'https://shop.example/hook', paused: true, authorization: 'secret' },
    stored: ({ status: _, ...target }) => target,
    edit: (varve, _, target) => targetEdit(varve.queue('pushed').push, target, () => 'Saved.'),
  },
};

/** A client that records the requests that can change something. */
function recording(api): { varve: Client; writes: string[] } {
  const writes: string[] = [];
  const fetch = interceptedFetch(api, (call) => void (call.startsWith('GET') || writes.push(call)));
  return { varve: clientOf(api, { fetch }), writes };
}

async function saveAccepting(change: Change): Promise<void> {
  const { signal } = new AbortController();
  const question = await saveAsking(change, undefined, signal);
  if (typeof question !== 'string')
    expect(await saveAsking(change, question, signal)).toBeTypeOf('string');
}

test.for(Object.keys(KINDS))(
  'CF8: for each %s, an untouched form changes nothing, and an edited field only itself',
  { timeout: 120_000 },
  async (kind, { api }) => {
    const { operation, omit, path, base, stored, edit } = KINDS[kind];
    const { varve, writes } = recording(api);
    await varve.stream('orders').declare();
    await varve.queue('pushed').declare();
    const all = operationFields(await varve.service.openApi(), operation);
    const fields = all.filter(({ name }) => !omit.includes(name));
    const declared = all.filter((one) => fields.includes(one) || one.name === 'delivery_limit');
    const typed = fc
      .constantFrom(...fields)
      .chain((field) => fc.tuple(fc.constant(field), fc.constantFrom(...valuesOf(field), null)));
    let [created, edited] = [0, 0];

    const property = async (settings: object, [field, value]: [Field, unknown]) => {
      const name = `r${created++}`;
      const read = async () => (await api.call(`GET /v1/${path(name)}`)).json();
      const body = JSON.stringify({ ...base, ...settings });
      fc.pre((await api.call(`PUT /v1/${path(name)}`, { body })).status < 300);
      const description = await read();
      const editable = edit(varve, name, description);
      const texts = textsOf(fields, editable.stored);
      const save = (form: object) => saveAccepting(changeOf(editable, fields, form));
      writes.length = 0;

      await save(texts);
      expect(writes).toEqual([]);

      const nested = field.name.split('.').reduceRight((one, key) => ({ [key]: one }), value);
      // Some values do not suit the other settings.
      await save({ ...texts, ...textsOf([field], nested) }).catch((error) =>
        expect(error).toMatchObject({ status: 400 }),
      );
      const versions = [stored(description), stored(await read())];
      const changed = differences(...versions);
      expect(changed.filter((one) => !mayChange(field.name, one, versions))).toEqual([]);
      edited += Math.sign(changed.length);
      await api.call(`DELETE /v1/${path(name)}`);
    };

    const numRuns = runs(180);
    await fc.assert(fc.asyncProperty(settingsOf(declared), typed, property), { numRuns });
    expect(edited).toBeGreaterThan(numRuns / 4);
  },
);

test.for([
  [{ base: '10m', cap: '10m' }, { 'backoff.base': '1m' }, '10m'],
  [{ base: '10m', cap: '1m' }, { 'backoff.factor': '3' }, '1m'],
  [{ base: '10s' }, { 'backoff.base': '1h' }, '1h'],
  [{ base: '10s', cap: '10m' }, { 'backoff.base': '1h' }, '1h'],
  [{ base: '10s' }, { 'backoff.base': '1h', 'backoff.cap': '2m' }, '2m'],
] as const)(
  'CF8 GS3: the backoff %j with the edit %j has the cap %s',
  async ([backoff, typed, cap], { api }) => {
    const varve = clientOf(api);
    const queue = varve.queue('jobs');
    await queue.declare({ backoff });
    const fields = operationFields(await varve.service.openApi(), KINDS.queue.operation);
    const editable = settingsEdit(queue, (await queue.describe()).settings);
    const texts = { ...textsOf(fields, editable.stored), ...typed };

    await saveAccepting(changeOf(editable, fields, texts));

    expect((await queue.describe()).settings).toMatchObject({ backoff: { cap } });
  },
);

test('CF8: an untouched form of a schedule changes nothing, and an edited field only itself', async ({
  api,
}) => {
  const { varve, writes } = recording(api);
  for (const name of ['jobs', 'other']) await varve.queue(name).declare();
  const nowMs = api.clock.nowMs();
  const instant = fc.integer({ min: nowMs + 1, max: nowMs + 400 * 86_400_000 });
  const timing = fc.oneof(
    fc.record({
      at: fc.oneof(
        instant,
        instant.map((ms) => new Date(ms).toISOString()),
      ),
    }),
    fc.record({ delay: fc.constantFrom(...DURATIONS) }),
    fc.record({ every: fc.constantFrom('90s', '2min', '3 hours', 86_400_001) }),
    fc.record({
      cron: fc.constantFrom('@daily', '30  2 * * MON-FRI', '15 30 2 * * *'),
      timezone: fc.constantFrom(undefined, 'UTC', 'America/New_York'),
    }),
  );
  const schedule = varve.schedule('one');
  const read = async () => (await api.call('GET /v1/schedules/one')).text;

  const property = async (when: object, paused: boolean) => {
    const fields = JSON.stringify({ queue: 'jobs', paused, ...when }).slice(1, -1);
    const body = `{${fields},"message":{"json":{"id":12345678901234567890}}}`;
    expect((await api.call('PUT /v1/schedules/one', { body })).status).toBeLessThan(300);
    const [before, opened] = [await read(), await schedule.describe()];
    const texts = scheduleTexts(opened);
    writes.length = 0;

    await saveSchedule(schedule, opened, texts);
    expect(writes).toEqual([]);
    await saveSchedule(schedule, opened, { ...texts, destination: 'other' });
    expect(await read()).toBe(before.replace('"jobs"', '"other"'));
  };

  await fc.assert(fc.asyncProperty(timing, fc.boolean(), property), { numRuns: runs(120) });
});
