/** What a trim and a purge leave in the bucket. */
import { expect, test } from 'vitest';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const HOUR_MS = 3_600_000;
const STREAM = '/v1/streams/logs';
const QUEUE = '/v1/queues/jobs';
const REMOVED = 40;

function createStage() {
  const objects = createMemoryObjects();
  const api = createApi({ store: 'aws', aws: { table: createMemoryTable(), objects } });
  return {
    api,
    objects,
    async publish(path: string, texts: readonly string[]) {
      for (const text of texts) await ok(api, `POST ${path}/messages`, { messages: [{ text }] });
    },
    async maintainFor(hours: number) {
      for (let run = 0; run < hours; run++) {
        await api.clock.advance(HOUR_MS);
        await api.maintain();
      }
    },
    names: () => objects.names().filter((name) => /\/[cs]\//.test(name)),
    async texts() {
      const { messages } = await ok(api, `GET ${STREAM}/messages?from=first`);
      return messages.map(({ text }) => text);
    },
  };
}

const secrets = new Array(REMOVED).fill('secret');

test.each([
  { storage: 'standard', hoursBefore: 0 },
  { storage: 'express', hoursBefore: 0 },
  { storage: 'express', hoursBefore: 1 },
])(
  'T11: the purge of a quiet $storage stream, $hoursBefore h after its publishes, deletes all its objects',
  async ({ storage, hoursBefore }) => {
    const { api, publish, maintainFor, names, texts } = createStage();
    await ok(api, `PUT ${STREAM}`, { storage_class: storage });
    await publish(STREAM, secrets);
    await maintainFor(hoursBefore);
    await ok(api, `POST ${STREAM}/purge`);
    await maintainFor(3);
    expect(names()).toEqual([]);

    await publish(STREAM, ['later']);
    expect(await texts()).toEqual(['later']);
  },
);

test('T11: a purge deletes the objects of publishes that are hours apart', async () => {
  const { api, publish, maintainFor, names } = createStage();
  await ok(api, `PUT ${STREAM}`, {});
  for (const _ of [1, 2, 3]) {
    await publish(STREAM, secrets);
    await maintainFor(3);
  }
  await ok(api, `POST ${STREAM}/purge`);
  await maintainFor(3);
  expect(names()).toEqual([]);
});

test('T11: a second purge deletes the objects that an earlier release has left', async () => {
  const { api, publish, maintainFor, names, objects } = createStage();
  await ok(api, `PUT ${STREAM}`, {});
  await publish(STREAM, ['secret']);
  const [name] = names();
  const bytes = await objects.get(name);
  await ok(api, `POST ${STREAM}/purge`);
  await maintainFor(3);
  await objects.put(name, bytes);

  await ok(api, `POST ${STREAM}/purge`);
  await maintainFor(3);
  expect(names()).toEqual([]);
});

test('T11: the purge of a queue deletes all its objects', async () => {
  const { api, publish, maintainFor, names } = createStage();
  await ok(api, `PUT ${QUEUE}`, {});
  await publish(QUEUE, secrets);
  await maintainFor(1);
  expect(names()).not.toEqual([]);
  await ok(api, `POST ${QUEUE}/purge`);
  await maintainFor(3);
  expect(names()).toEqual([]);
});

test.each([0, 3])(
  'T11: a segment that ends %i h after a purge is packed without the purged messages',
  async (hours) => {
    const { api, publish, maintainFor, names, texts } = createStage();
    await ok(api, `PUT ${STREAM}`, { segment_max_age: '1m' });
    await publish(STREAM, [...secrets, 'raced']);
    await ok(api, `POST ${STREAM}/purge?before=${REMOVED}`);
    await maintainFor(hours);
    await api.clock.advance(61_000);
    await publish(STREAM, ['later']);
    await maintainFor(5);

    const { segments } = await ok(api, `GET ${STREAM}/segments`);
    expect(segments[0]).toMatchObject({ state: 'packed', objects: [{ start: REMOVED }] });
    // The other object is the chunk of the active segment.
    expect(names()).toHaveLength(2);
    expect(names()).toContain(segments[0].objects[0].name);
    expect(await texts()).toEqual(['raced', 'later']);
  },
);
