import { describe, expect, vi } from 'vitest';
import { createApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { told } from '../../support/publish/publish-steps.ts';

const SOURCES = { streams: [{ name: 's' }], super_streams: [{ name: 'p', partitions: 2 }] };
const GROUPS = [
  { stream: 'p-1', name: 'alone' },
  { stream: 's', name: 'g', ordering: 'key', filter: { level: JSON.rawJSON('1.0') } },
  { super_stream: 'p', name: 'g', max_attempts: 9 },
];

const load = async (api, body, query = '') =>
  told(await api.call(`POST /v1/definitions${query}`, { body }));
const exported = async (api) => (await api.call('GET /v1/definitions')).text;
const shown = async (api, path: string) => (await api.call(`GET /v1/${path}`)).json();

describe.each(STORES)('groups in definitions, in %s', (store) => {
  const test = groupTest(store);

  test('POL8: groups are exported as they were imported', async ({ api, onTestFinished }) => {
    const other = createApi({ store });
    onTestFinished(() => other.close());
    await load(api, { ...SOURCES, queues: [{ name: 'q' }], groups: GROUPS });
    const text = await exported(api);
    expect(text).toContain(`"groups":${JSON.stringify(GROUPS)}`);

    await load(other, text);

    expect(await exported(other)).toBe(text);
    expect(await load(other, text.replace('{"level":', '{ "level" : '))).toMatchObject({
      changes: [],
    });
  });

  test('POL8: an import replaces the settings of a group and keeps its position', async ({
    api,
  }) => {
    await api.call('POST /v1/streams/s/messages?create=true', { body: 'before' });
    await load(api, { groups: [{ stream: 's', name: 'g', start: 'next', max_attempts: 9 }] });
    const groups = [{ stream: 's', name: 'g', start: 'first', lease: '1m' }];

    expect((await load(api, { groups }, '?dry_run=true')).changes).toMatchObject([
      { name: 's/g', action: 'update', before: { max_attempts: 9 }, after: { max_attempts: 4 } },
    ]);
    expect(await shown(api, 'streams/s/groups/g')).toMatchObject({ settings: { lease: '30s' } });
    await load(api, { groups });

    expect(await shown(api, 'streams/s/groups/g')).toMatchObject({
      committed: 1,
      settings: { lease: '1m', max_attempts: 4 },
    });
  });

  test.for(['p-0', 'p-1'])(
    'POL8: an import completes a group that only %s has',
    async (stream, { api }) => {
      await load(api, { ...SOURCES, groups: [{ stream, name: 'g', max_attempts: 9 }] });

      await load(api, { groups: [GROUPS[2]] });

      expect(JSON.parse(await exported(api)).groups).toEqual([GROUPS[2]]);
    },
  );

  test('POL7: an invalid group changes nothing', async ({ api }) => {
    const before = await exported(api);
    for (const [field, entry] of [
      ['stream', { name: 'x' }],
      ['stream', { stream: 's', super_stream: 'p', name: 'x' }],
      ['stream', { stream: 'q', name: 'x' }],
      ['super_stream', { super_stream: 's', name: 'x' }],
      ['name', { stream: 's' }],
      ['name', { stream: 'p-0', name: 'g' }],
      ['lease', { stream: 's', name: 'x', lease: 1 }],
      ['start', { stream: 's', name: 'x', start: 'stored' }],
      ['filter', { stream: 's', name: 'x', filter: 1 }],
    ]) {
      const document = { ...SOURCES, queues: [{ name: 'q' }], groups: [...GROUPS, entry] };
      expect(await load(api, document)).toMatchObject({ status: 400, field: `groups[3].${field}` });
    }
    expect(await exported(api)).toBe(before);
  });

  test('POL11: a resumed import finds the groups that exist', async ({ api }) => {
    await load(api, { ...SOURCES, groups: GROUPS.map((group) => ({ ...group, lease: '1m' })) });
    let elapsedMs = 0;
    vi.spyOn(api.components.clock, 'elapsedMs').mockImplementation(() => (elapsedMs += 10_000));
    const document = { queues: [{ name: 'q' }], groups: [...GROUPS, { stream: 's', name: 'new' }] };

    const actions: string[] = [];
    for (let query: string | null = ''; query !== null;) {
      const { changes, progress } = await load(api, document, `?partial=true${query}`);
      actions.push(changes.map(({ action }) => action).join());
      query = progress.resume && `&resume=${progress.resume}`;
    }

    expect(actions).toEqual(['create', 'update,update,update', 'create']);
  });
});
