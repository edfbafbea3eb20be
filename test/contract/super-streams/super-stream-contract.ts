/** The contract for super streams: their partitions are created and deleted with them, and their names are reserved. */
import { describe, expect, test } from 'vitest';
import {
  type PartitionLayout,
  partitionId,
  type SuperStreamName,
  superStreamId,
} from '../../../lib/core/super-streams/super-stream.ts';
import type { SuperStreamEntry } from '../../../lib/ports/super-streams.ts';
import { idOf, streamName } from '../../support/batches.ts';
import { append, bodiesOf, readAll, type Subject } from '../contract-steps.ts';

const EVERYTHING = { prefix: '', startAfter: '', limit: 1_000 };

export function superStreamIdOf(number: number) {
  return superStreamId(number.toString(16).padStart(28, 'a').padEnd(32, '0'));
}

export function superStreamName(text: string): SuperStreamName {
  return text as SuperStreamName;
}

export function superStreamOf(
  name: string,
  number: number,
  layout: PartitionLayout = { partitions: 3 },
): SuperStreamEntry {
  return {
    name: superStreamName(name),
    superStreamId: superStreamIdOf(number),
    layout,
    settings: { max_length: 7 },
    createdMs: 1_000,
  };
}

export function describeSuperStreams({ ports, restart }: Subject): void {
  const streams = async (query = EVERYTHING) =>
    (await ports().catalog.list(query)).map(({ name, superStream }) => [name, superStream]);
  const createStream = (name: string, number: number) =>
    ports().catalog.create({
      name: streamName(name),
      streamId: idOf(number),
      settings: {},
      createdMs: 1,
    });

  describe('super streams', () => {
    test('SS1: are stored as declared, with partitions that are streams', async () => {
      const entry = superStreamOf('o', 1, { partitions: 2, bindingKeys: ['é"', ''] });
      expect(await ports().superStreams.create(entry)).toEqual({ kind: 'created' });
      expect(await ports().superStreams.create({ ...entry, ...superStreamOf('o', 2) })).toEqual({
        kind: 'exists',
      });
      await restart();
      expect(await ports().superStreams.load(entry.name)).toEqual(entry);
      expect(await ports().superStreams.recall(entry.name)).toEqual(entry);
      expect(await ports().superStreams.list(EVERYTHING)).toEqual([entry]);
      expect(await ports().catalog.load(streamName('o-1'))).toEqual({
        name: 'o-1',
        streamId: partitionId(entry.superStreamId, 1),
        settings: entry.settings,
        revision: 1,
        createdMs: 1_000,
        superStream: 'o',
      });
      expect(await ports().log.tail(streamName('o-1'))).toMatchObject({
        streamId: partitionId(entry.superStreamId, 1),
        settings: entry.settings,
        next: 0,
      });
      expect(await streams()).toEqual([
        ['o-0', 'o'],
        ['o-1', 'o'],
      ]);
    });

    test('SS1: partitions are written and read like any stream', async () => {
      const entry = superStreamOf('o', 1);
      await ports().superStreams.create(entry);
      const stream = streamName('o-2');
      const id = partitionId(entry.superStreamId, 2);
      const outcomes = await ports().log.commit([
        { ...append(['a', 'b']), stream, ifStreamId: id },
      ]);
      expect(outcomes).toMatchObject([{ kind: 'stored', start: 0, end: 2, streamId: id }]);
      await restart();
      expect((await ports().log.tail(stream))?.next).toBe(2);
      expect(bodiesOf(await readAll(ports(), id))).toEqual(['a', 'b']);
    });

    test('SS1: nothing is created if a partition name is already a stream', async () => {
      await createStream('o-1', 5);
      const entry = superStreamOf('o', 1);
      expect(await ports().superStreams.create(entry)).toEqual({
        kind: 'stream_exists',
        stream: 'o-1',
      });
      expect(await streams()).toEqual([['o-1', undefined]]);
      expect(await ports().superStreams.load(entry.name)).toBeUndefined();
      expect(await ports().superStreams.list(EVERYTHING)).toEqual([]);
      expect(await ports().superStreams.reserving(streamName('o-0'))).toBeUndefined();
      expect(await createStream('o-0', 6)).toBe(true);
      expect((await ports().catalog.load(streamName('o-1')))?.streamId).toBe(idOf(5));
    });

    test('SS1: reserve exactly the names of their partitions', async () => {
      await ports().superStreams.create(superStreamOf('o', 1));
      const reserving = (name: string) => ports().superStreams.reserving(streamName(name));
      expect(await createStream('o-2', 5)).toBe(false);
      expect(await reserving('o-2')).toBe('o');
      for (const [at, name] of ['o-3', 'o-02', 'o', 'o-1-0'].entries()) {
        expect(await reserving(name)).toBeUndefined();
        expect(await createStream(name, 10 + at)).toBe(true);
        expect(await ports().catalog.load(streamName(name))).not.toHaveProperty('superStream');
      }
    });

    test('SS1 T13: are deleted with all partitions, and recreated as a new incarnation', async () => {
      const entry = superStreamOf('o', 1);
      await ports().superStreams.create(entry);
      const stream = streamName('o-0');
      await ports().log.commit([{ ...append(['old']), stream }]);
      expect(await ports().superStreams.remove(entry.name)).toEqual({ kind: 'removed' });
      expect(await ports().superStreams.remove(entry.name)).toEqual({ kind: 'gone' });
      await restart();
      expect(await ports().superStreams.load(entry.name)).toBeUndefined();
      expect(await streams()).toEqual([]);
      expect(await ports().log.tail(stream)).toBeUndefined();
      const gone = { ...append(['late']), stream, ifStreamId: partitionId(entry.superStreamId, 0) };
      expect(await ports().log.commit([gone])).toMatchObject([{ code: 'stream_not_found' }]);

      const again = superStreamOf('o', 2, { partitions: 1 });
      expect(await ports().superStreams.create(again)).toEqual({ kind: 'created' });
      expect(await streams()).toEqual([['o-0', 'o']]);
      expect((await ports().log.tail(stream))?.next).toBe(0);
      expect(await ports().log.commit([gone])).toMatchObject([{ code: 'stream_not_found' }]);
      expect(await createStream('o-1', 5)).toBe(true);
    });

    test('SS1: are listed by name in pages, and their partitions among the streams', async () => {
      const names = ['b', 'a', 'a-b', 'é'];
      for (const [at, name] of names.entries()) {
        await ports().superStreams.create(superStreamOf(name, at, { partitions: 2 }));
      }
      const listed = async (query: object) =>
        (await ports().superStreams.list({ ...EVERYTHING, ...query })).map(({ name }) => name);
      expect(await listed({})).toEqual(['a', 'a-b', 'b', 'é']);
      expect(await listed({ limit: 2 })).toEqual(['a', 'a-b']);
      expect(await listed({ startAfter: 'a', limit: 2 })).toEqual(['a-b', 'b']);
      expect(await listed({ prefix: 'a', startAfter: 'a' })).toEqual(['a-b']);
      expect((await streams({ ...EVERYTHING, limit: 3 })).map(([name]) => name)).toEqual([
        'a-0',
        'a-1',
        'a-b-0',
      ]);
    });

    test('SS1: all of a thousand partitions are created', async () => {
      const entry = superStreamOf('o', 1, { partitions: 1_000 });
      expect(await ports().superStreams.create(entry)).toEqual({ kind: 'created' });
      expect(await streams()).toHaveLength(1_000);
      expect(await ports().log.tail(streamName('o-999'))).toMatchObject({ next: 0 });
      expect(await ports().superStreams.remove(entry.name)).toEqual({ kind: 'removed' });
      expect(await streams()).toEqual([]);
    });
  });
}
