/** The contract for the life cycle, settings and members of groups. */
import { beforeEach, describe, expect, test } from 'vitest';
import { NO_TOTALS } from '../../../lib/core/groups/group-state.ts';
import { at, idOf, streamName } from '../../support/batches.ts';
import {
  groupIdOf,
  groupName,
  groupSettings,
  hashOf,
  memberName,
} from '../../support/groups/stored-groups.ts';
import {
  append,
  createStream,
  publish,
  STREAM,
  STREAM_ID,
  type Subject,
} from '../contract-steps.ts';
import { describeClaims } from './group-change-contract.ts';
import { describeHolding } from './group-holding-contract.ts';
import { describeLeases, describeRows, describeSeeks } from './group-row-contract.ts';
import { createGroupSteps, EVERYTHING, groupsOf } from './group-steps.ts';

export function describeGroups(subject: Subject): void {
  const { ports } = subject;
  describe('groups', () => {
    beforeEach(({ skip }) => skip(ports().groups === undefined));
    describeIncarnations(subject);
    describeSettings(subject);
    describeClaims(subject);
    describeRows(subject);
    describeSeeks(subject);
    describeLeases(subject);
    describeHolding(subject);
  });
}

function describeIncarnations({ ports, restart }: Subject): void {
  const { groups, newGroup, create, load, state, change, putRows, rows, seek } = createGroupSteps({
    ports,
  });
  const names = async (query: object = {}, streamId = STREAM_ID) =>
    (await (await groups()).list(streamId, { ...EVERYTHING, ...query })).map(
      ({ entry }) => entry.name,
    );

  test('S1: are stored as declared, with unique names per stream', async () => {
    await createStream(ports());
    const settings = groupSettings({ mode: 'single_active', lease: '10s', max_attempts: 7 });
    const wanted = newGroup('g', { settings, claimed: 3 });
    expect(await (await groups()).create(wanted)).toBe('created');
    expect(await (await groups()).create(newGroup('g'))).toBe('taken');
    await restart();
    const { claimed, first: _, ...entry } = wanted;
    const found = await load(wanted);
    expect(found?.entry).toEqual({ ...entry, revision: 1 });
    expect(found?.state).toEqual({
      epoch: 1,
      version: 0,
      rowsVersion: 0,
      totals: NO_TOTALS,
      claimed,
      members: [],
      claims: new Map(),
      settled: new Map(),
      usedMs: 1_000,
    });
    expect(await load({ streamId: STREAM_ID, name: groupName('h') })).toBeUndefined();
    expect(await load({ streamId: idOf(9), name: groupName('g') })).toBeUndefined();
  });

  test('S1: two streams can have groups with the same name', async () => {
    await createStream(ports());
    const other = { name: streamName('o'), streamId: idOf(2), settings: {}, createdMs: 1_000 };
    await ports().catalog.create(other);
    await create('g');
    await create('g', { streamId: other.streamId, claimed: 0 });
    expect(await names()).toEqual(['g']);
    expect(await names({}, other.streamId)).toEqual(['g']);
  });

  test('S1 T13: cannot be created or listed for a missing stream', async () => {
    expect(await (await groups()).create(newGroup('g'))).toBe('stream_gone');
    expect(await names()).toEqual([]);
  });

  test('T8: cannot start at messages that were dropped concurrently', async () => {
    await createStream(ports());
    await publish(ports(), append(['a', 'b']));
    await ports().log.trim(STREAM_ID, at(1));
    expect(await (await groups()).create(newGroup('g'))).toBe('moved');
    await create('g', { first: 1, claimed: 1 });
    expect(await (await groups()).create(newGroup('g'))).toBe('taken');
  });

  test('S1: are listed by name, in pages', async () => {
    await createStream(ports());
    const long = 'x'.repeat(255);
    for (const name of ['b', 'a', 'ab', long, 'é']) await create(name);
    expect(await names()).toEqual(['a', 'ab', 'b', long, 'é']);
    expect(await names({ limit: 2 })).toEqual(['a', 'ab']);
    expect(await names({ startAfter: 'ab', limit: 2 })).toEqual(['b', long]);
    expect(await names({ prefix: 'a', startAfter: 'a' })).toEqual(['ab']);
  });

  test('S1 T13: deletion immediately removes a group with its claims and rows', async () => {
    await createStream(ports());
    const key = await create('g');
    await putRows(key, [{ ...row(5), state: 'dead' }, row(7)]);
    await (await groups()).saveMemberName(key, hashOf(1), memberName('m'));
    expect(await (await groups()).remove(key)).toBe(true);
    expect(await (await groups()).remove(key)).toBe(false);
    expect(await load(key)).toBeUndefined();
    expect(await names()).toEqual([]);
    expect(await change(key, { rows: [{ after: row(9) }] })).toEqual({ kind: 'gone' });
    expect(await change(key, { members: [{ key: hashOf(1), order: 1, untilMs: 5 }] })).toEqual({
      kind: 'gone',
    });
    expect(await seek(key, 3, { epoch: 1 })).toBe('gone');
    const settings = groupSettings({ max_attempts: 2 });
    expect(await (await groups()).saveSettings(key, { settings, expected: 1 })).toBe(false);

    const again = await create('g', { claimed: 0 });
    expect(await (await groups()).remove(key)).toBe(false);
    expect(await rows(again)).toEqual([]);
    expect(await rows(again, 'dead')).toEqual([]);
    expect(await (await groups()).memberNames(again, [hashOf(1)])).toEqual(new Map());
    expect(await state(again)).toMatchObject({ epoch: 1, version: 0 });
    expect(await change(key, { rows: [{ after: row(9) }] })).toEqual({ kind: 'gone' });
  });

  test('T13: are deleted with their stream, and a recreated stream has none', async () => {
    await createStream(ports());
    const key = await create('g');
    await ports().catalog.remove(STREAM, STREAM_ID);
    expect(await load(key)).toBeUndefined();
    expect(await names()).toEqual([]);
    expect(await (await groups()).holders(STREAM_ID)).toEqual([]);
    expect(await (await groups()).remove(key)).toBe(false);
    const next = { name: STREAM, streamId: idOf(2), settings: {}, createdMs: 1_000 };
    await ports().catalog.create(next);
    expect(await names({}, next.streamId)).toEqual([]);
    expect(await load({ streamId: next.streamId, name: key.name })).toBeUndefined();
    await create('g', { streamId: next.streamId });
    expect(await load(key)).toBeUndefined();
    expect(await change(key, { rows: [{ after: row(9) }] })).toEqual({ kind: 'gone' });
    expect(await seek(key, 0, { epoch: 1 })).toBe('gone');
  });

  function row(from: number) {
    return {
      runs: [{ first: at(from), count: 1 }],
      state: 'ready' as const,
      dueMs: 1,
      epoch: 1,
      failures: 1,
      expiries: 0,
      delays: 0,
      reason: 'rejected',
      history: [{ atMs: 1, reason: 'rejected' }],
    };
  }
}

function describeSettings({ ports, restart }: Subject): void {
  const { groups, create, load } = createGroupSteps({ ports });

  test('S2 T17: saving settings requires the current revision', async () => {
    await createStream(ports());
    const key = await create('g');
    const settings = groupSettings({ lease: '2s', routing_key_globs: ['a.*'] });
    expect(await (await groups()).saveSettings(key, { settings, expected: 2 })).toBe(false);
    expect(await (await groups()).saveSettings(key, { settings, expected: 1 })).toBe(true);
    expect(await (await groups()).saveSettings(key, { settings, expected: 1 })).toBe(false);
    await restart();
    expect((await load(key))?.entry).toMatchObject({ settings, revision: 2 });
    const [listed] = await (await groups()).list(STREAM_ID, EVERYTHING);
    expect(listed?.entry).toMatchObject({ settings, revision: 2 });
    const other = { ...key, groupId: groupIdOf(77) };
    expect(await (await groups()).saveSettings(other, { settings, expected: 2 })).toBe(false);
  });

  test('S16: members are identified by key and have names', async () => {
    await createStream(ports());
    const key = await create('g');
    const [a, b] = [memberName('a'), memberName(`b${'é'.repeat(100)}`)];
    await (await groups()).saveMemberName(key, hashOf(1), a);
    await (await groups()).saveMemberName(key, hashOf(1), a);
    await (await groups()).saveMemberName(key, hashOf(2), b);
    await restart();
    const keys = Array.from({ length: 150 }, (_, number) => hashOf(number));
    expect(await groupsOf(ports()).memberNames(key, keys)).toEqual(
      new Map([
        [hashOf(1), a],
        [hashOf(2), b],
      ]),
    );
    expect(await groupsOf(ports()).memberNames(key, [])).toEqual(new Map());
  });
}
