/** The contract for idempotency keys. */
import { describe, expect, test } from 'vitest';
import type { Idempotency } from '../../../lib/core/log/idempotency.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import { idOf } from '../../support/batches.ts';
import {
  append,
  bodiesOf,
  createStream,
  publish,
  readAll,
  STREAM,
  STREAM_ID,
  type Subject,
} from '../contract-steps.ts';
import { carrying, keyed, remembering } from './value-steps.ts';

const whole = (key: string): { idempotency: Idempotency } => ({
  idempotency: { kind: 'request', key, digest: 1 },
});

export function describeIdempotency({ ports, restart, maintain }: Subject): void {
  const kinds = async (...appends: readonly Append[]) =>
    (await publish(ports(), ...appends)).map(({ kind }) => kind);

  describe('idempotency keys', () => {
    test('M9: a key is stored once in a request, in a commit and after a restart', async () => {
      await createStream(ports());
      await ports().log.commit([keyed(['a', 'b', 'a']), keyed(['b', 'c'])]);
      await maintain();
      await restart();

      expect(await publish(ports(), keyed(['c', 'd', 'a']))).toMatchObject([
        { kind: 'stored', duplicates: 2, byValue: [0, 2] },
      ]);
      expect(bodiesOf(await readAll(ports()))).toEqual(['a', 'b', 'c', 'd']);
    });

    test('M9: a key outlasts any number of others, and a purge', async () => {
      await createStream(ports());
      for (let round = 0; round < 4; round++)
        await publish(ports(), keyed(Array.from({ length: 100 }, (_, at) => `${round} ${at}`)));
      await ports().log.trim(STREAM_ID, 'next');
      await maintain();

      expect(await kinds(keyed(['0 0', '1 50', '3 99']))).toEqual(['duplicate']);
    });

    test('M9: the window is that of the first publish, and a repeat does not extend it', async () => {
      await createStream(ports(), { idempotency_window: 1_000 });
      const at = (timeMs: number) => keyed(['a'], { timeMs });
      await publish(ports(), at(1_000));
      const settings = { idempotency_window: 5_000 };
      await ports().catalog.saveSettings(STREAM_ID, { settings, expected: 1 });

      expect(await kinds(at(1_999), at(2_000), at(6_999), at(7_000))).toEqual([
        'duplicate',
        'stored',
        'duplicate',
        'stored',
      ]);
    });

    test('M9: the key of a request covers all its messages, and matches that of a message', async () => {
      await createStream(ports());
      const many = Array.from({ length: 150 }, (_, at) => `${at}`);

      expect(
        await publish(ports(), append(many, whole('k')), append(many, whole('k')), keyed(['k'])),
      ).toMatchObject([
        { kind: 'stored', end: 150 },
        { kind: 'duplicate', duplicates: 150 },
        { kind: 'duplicate', duplicates: 1 },
      ]);
    });

    test.each([0, 0xffff_ffff])(
      'M16: the digest %i outlasts other keys and a restart, and refuses any other',
      async (digest) => {
        await createStream(ports());
        const sent = (key: string, rest: object = {}) =>
          append([key], { idempotency: { kind: 'request', key, digest, ...rest } });
        await publish(ports(), sent('old'));
        await publish(ports(), keyed(Array.from({ length: 100 }, (_, at) => `${at}`)));
        await publish(ports(), sent('new'));
        await maintain();
        await restart();

        expect(await publish(ports(), keyed(['other', 'old', 'new']))).toEqual([
          {
            kind: 'reject',
            code: 'idempotency_key_reused',
            reused: [
              { index: 1, key: 'old' },
              { index: 2, key: 'new' },
            ],
          },
        ]);
        const both = { digest: 1, onReuse: 'keep_both' };
        expect(await kinds(sent('old'), sent('new'), keyed(['other']), sent('old', both))).toEqual([
          'duplicate',
          'duplicate',
          'stored',
          'stored',
        ]);
        await restart();
        expect(await kinds(sent('old', both))).toEqual(['duplicate']);
      },
    );

    test('M9: a refused publish records nothing', async () => {
      await createStream(ports());

      expect(await kinds(keyed(['a'], { expectedOffset: 3 }), keyed(['a']))).toEqual([
        'reject',
        'stored',
      ]);
    });

    test.each([128, 129])(
      'M9: a key never matches a value, and is recorded for a duplicate in a cache of %i',
      async (cache_size) => {
        await createStream(ports(), remembering({ cache_size }));
        expect(await kinds(carrying(['A']), keyed(['A']), carrying(['A'], whole('k')))).toEqual([
          'stored',
          'stored',
          'duplicate',
        ]);
        await restart();

        expect(await kinds(carrying(['B'], whole('k')), carrying(['B']))).toEqual([
          'duplicate',
          'stored',
        ]);
      },
    );

    test('M9 T13: a key is recorded with a new stream, and not inherited by the next of its name', async () => {
      const creating = (id: number) => keyed(['a'], { createAs: idOf(id) });
      expect(await kinds(creating(1), creating(2))).toEqual(['stored', 'duplicate']);
      await ports().catalog.remove(STREAM, idOf(1));

      expect(await kinds(creating(3), creating(4))).toEqual(['stored', 'duplicate']);
    });

    test('M13: an outcome names the header of the cache, and an early eviction', async () => {
      await createStream(ports(), remembering({ header: 'x-deduplication-header', cache_size: 1 }));

      expect(await publish(ports(), carrying(['a']), carrying(['b']))).toMatchObject([
        { cache: { header: 'x-deduplication-header' } },
        { cache: { eviction: { lastedMs: 0, cacheSize: 1 } } },
      ]);
    });

    test('M9: keys and the values of a large cache do not displace each other', async () => {
      await createStream(ports(), remembering({ cache_size: 200 }));
      const at = { timeMs: Date.UTC(2100, 0) };
      const names = (prefix: string) => Array.from({ length: 90 }, (_, n) => `${prefix}${n}`);
      await publish(ports(), ...['a', 'b', 'c', 'd', 'e'].map((one) => carrying(names(one), at)));
      await publish(ports(), keyed(names('k'), at), keyed(names('l'), at));

      expect(await kinds(keyed(names('k'), at), carrying(names('e'), at))).toEqual([
        'duplicate',
        'duplicate',
      ]);
    });

    test('the turnover of a deduplication cache is stored with the stream', async () => {
      await createStream(ports(), remembering({ cache_size: 2 }));
      for (const timeMs of [1_000, 2_000, 4_000])
        await publish(ports(), carrying([`${timeMs}`], { timeMs }));
      await restart();

      expect((await ports().log.tail(STREAM))?.turnover).toEqual({
        number: 3,
        recordedMs: 4_000,
        previous: { lastedMs: 3_000, cacheSize: 2 },
      });
    });
  });
}
