/** Monitoring and lists load only the entries that they show. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { StreamTable } from '../../../lib/stores/embedded/streams/stream-table.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { createApi } from '../../support/api.ts';
import { idOf, streamName } from '../../support/batches.ts';

const PLAIN = Array.from({ length: 20 }, (_, n) => `plain-${n}`);

test.each([
  { path: '/metrics', shown: 'stream="grouped"', loaded: ['grouped', 'jobs'] },
  { path: '/v1/queues', shown: '"jobs"', loaded: ['jobs'] },
  { path: '/v1/streams', shown: '"plain-0"', loaded: ['grouped', ...PLAIN.toSorted()] },
])('FL6: $path loads no entry that it does not need', async ({ path, shown, loaded }) => {
  const api = createApi({ store: 'embedded' });
  onTestFinished(() => api.close());
  for (const name of [...PLAIN, 'grouped']) await api.call(`PUT /v1/streams/${name}`);
  await api.call('PUT /v1/streams/grouped/groups/g');
  await api.call('PUT /v1/queues/jobs');
  const list = vi.spyOn(api.components.catalog, 'list');

  expect((await api.call(`GET ${path}`)).text).toContain(shown);
  const pages = await Promise.all(list.mock.results.map(({ value }) => value));
  expect(pages.flat().map(({ name }) => name)).toEqual(loaded);
});

test.each(['stream', 'queue', 'grouped'] as const)(
  'FL6: a list that needs each %s reports an entry of unknown kind, within its prefix only',
  (needs) => {
    using database = openDatabase(':memory:');
    const entry = { name: streamName('bé'), streamId: idOf(1), settings: {}, createdMs: 0 };
    createLogWriter(database).create(entry);
    database.exec("UPDATE stream SET settings = '{'");
    const list = (prefix: string) =>
      new StreamTable(database).list({ prefix, startAfter: '', limit: 9, needs });

    expect(list('a')).toEqual([]);
    expect(() => list('b')).toThrow('stream bé');
  },
);
