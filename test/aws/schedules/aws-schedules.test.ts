/** The wake-ups of schedules on a table, and what a restore can leave of them (PROTOCOL R32). */
import { expect, test } from 'vitest';
import { repairSchedules } from '../../../lib/aws/schedules/aws-schedules.ts';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { setSchedule } from '../../../lib/services/schedules/manage-schedule.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { createStage } from '../../bench/simulated-aws/stage.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf } from '../../support/batches.ts';

/** Begins after the first scheduled run of `deliver`. */
function onStage(steps) {
  const stage = createStage(1);
  const { fastApi, clock, table } = stage;
  const setIn = (ms) =>
    setSchedule(
      fastApi,
      { name: 'n', principal },
      {
        destination: { kind: 'stream', name: 's' },
        timing: { at: clock.nowMs() + ms },
        paused: false,
        message: { record: batchOf('m').records, jsonChecked: true },
      },
    );
  const publishedAfter = async (ms) => {
    await stage.sleep(ms);
    return (await fastApi.log.tail('s')).next;
  };
  const entries = async () => {
    const pages = [0, 1].map((n) => table.query({ k: `schedules.due.${n}`, limit: 9 }));
    return (await Promise.all(pages)).flatMap(({ items }) => items);
  };
  const run = async () => {
    await declareStream(fastApi, 's', {});
    await stage.sleep(5_000);
    await steps({ table, setIn, publishedAfter, entries });
  };
  return stage.run(run());
}

test('SC3: a schedule that is due before the next run wakes deliver', () =>
  onStage(async ({ setIn, publishedAfter }) => {
    await setIn(2_000);
    expect(await publishedAfter(4_000)).toBe(1);
  }));

test('SC3: after a restore, an outdated entry is dropped and a repair adds the missing one', () =>
  onStage(async ({ table, setIn, publishedAfter, entries }) => {
    await setIn(1_000);
    const [outdated] = await entries();
    await setIn(50_000);
    await table.put({ item: outdated }, 'harmless');
    const { k, s } = (await entries()).find((one) => one.s.S !== outdated.s.S);
    await table.deleteMany([{ k: k.S, s: s.S }]);
    expect(await publishedAfter(3_000)).toBe(0);
    expect(await entries()).toEqual([]);

    expect(await Array.fromAsync(repairSchedules(table))).toHaveLength(1);
    expect(await publishedAfter(60_000)).toBe(1);
  }));

test.each([false, true])(
  'SC2: a late copy of a rejected creation does not undo a deletion (paused: %j)',
  async (paused) => {
    const { schedules, clock, another } = openMemoryAws();
    let resend = () => expect.unreachable();
    const loser = another({
      table: (table) => ({
        ...table,
        transact(steps, token) {
          resend = () => table.transact(steps, token);
          return resend();
        },
      }),
    });
    const version = (tag) => ({ name: 'n', tag, paused, dueMs: clock.nowMs() + 1_000 });
    expect(await schedules.save({ name: 'n', after: version('1') })).toBe(true);
    expect(await loser.schedules.save({ name: 'n', after: version('2') })).toBe(false);
    expect(await schedules.save({ name: 'n', before: version('1') })).toBe(true);
    for (const wake of await schedules.wakes(clock.nowMs() + 86_400_000, 9))
      await schedules.dropWake(wake);
    await resend();

    expect(await schedules.load('n')).toBeUndefined();
  },
);
