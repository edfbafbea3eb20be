/** Delayed messages are counted in bounded parts. */
import { expect, test } from 'vitest';
import type { DelayTarget } from '../../../lib/core/delayed/delayed-message.ts';
import {
  type CountedPart,
  DelayedCounter,
} from '../../../lib/stores/embedded/delayed/count-delayed.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { holding } from '../../contract/delayed/timer-steps.ts';
import { idOf, streamName } from '../../support/batches.ts';

const PART_ROWS = 3;

const targetOf = (number: number): DelayTarget => ({
  kind: 'stream',
  name: streamName(`s${number}`),
  id: idOf(number),
});

/** Three streams have four messages each, and the second is deleted. */
function countParts(target: DelayTarget | undefined): readonly number[] {
  using database = openDatabase(':memory:');
  const writer = createLogWriter(database);
  for (const number of [1, 2, 3]) {
    const stream = streamName(`s${number}`);
    const messages = [1, 2, 3, 4].map((at) => ({ body: 'x', dueMs: 5_000 + 10 * at + number }));
    writer.create({ name: stream, streamId: idOf(number), settings: {}, createdMs: 0 });
    writer.commit([{ stream, timeMs: 0, ...holding(...messages) }]);
  }
  writer.remove(streamName('s2'), idOf(2));
  const counter = new DelayedCounter(database, PART_ROWS);
  const counts: number[] = [];
  let after: CountedPart['next'];
  do {
    const part = counter.countPart(target, after);
    counts.push(part.count);
    after = part.next;
  } while (after !== undefined);
  return counts;
}

test.each([
  ['all targets', undefined, [3, 1, 1, 3, 0]],
  ['one target', targetOf(1), [3, 1]],
  ['a deleted target', targetOf(2), [0]],
])('FL7: a count of %s examines a bounded part at a time', (_what, target, counts) => {
  expect(countParts(target)).toEqual(counts);
});
