/** The wake-ups of schedules on a table, and what a restore can leave of them (PROTOCOL R32). */
import { expect, test } from 'vitest';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { setSchedule } from '../../../lib/services/schedules/manage-schedule.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { repairSchedules } from '../../../lib/stores/aws/schedules/aws-schedules.ts';
import { createStage } from '../../bench/simulated-aws/stage.ts';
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
    await table.put({ item: outdated }, 'repair');
    const { k, s } = (await entries()).find((one) => one.s.S !== outdated.s.S);
    await table.deleteMany([{ k: k.S, s: s.S }]);
    expect(await publishedAfter(3_000)).toBe(0);
    expect(await entries()).toEqual([]);

    expect(await Array.fromAsync(repairSchedules(table))).toHaveLength(1);
    expect(await publishedAfter(60_000)).toBe(1);
  }));
