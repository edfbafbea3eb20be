/** A message that storage has lost must not go on counting towards a queue's `max_length_bytes`. */
import { describe, expect, onTestFinished } from 'vitest';
import { LostMessages } from '../../../lib/ports/store-error.ts';
import { createApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { newQueue, textsIn } from '../../support/queues/queue-steps.ts';

const small = (letters: string) => [...letters].map((letter) => letter.repeat(10));

describe.each(STORES)('a queue of 100 bytes, in %s', (store) => {
  const test = groupTest(store);

  /** Has a message of 60 bytes, and then three of 10. `lose` takes the first from the store. */
  async function openLosing() {
    let isLost = false;
    const wrapLog = (log) => ({
      ...log,
      readChunks: (range) =>
        isLost && range.from === 0
          ? Promise.reject(new LostMessages('the test', { start: 0, end: 1 }))
          : log.readChunks(range),
    });
    const api = createApi({ store, wrapLog });
    onTestFinished(() => api.close());
    const queue = await newQueue(api, 'q', { max_length_bytes: 100 });
    await queue.publish('x'.repeat(60));
    await queue.publish(...small('abc'));
    await queue.describe();
    const lose = () => {
      isLost = true;
    };
    return { ...queue, lose };
  }

  test('Q5 Q11: drops no further message when a lost one overflows', async () => {
    const queue = await openLosing();
    queue.lose();
    await queue.publish(...small('de'));

    expect(await queue.texts()).toEqual(small('abcde'));
  });

  test('Q5 Q11: has the room of a lost message once a receive has passed it', async () => {
    const queue = await openLosing();
    queue.lose();
    expect(textsIn(await queue.receive({ max: 1 }))).toEqual(small('a'));
    await queue.publish(...small('defghij'));

    expect(await queue.texts()).toEqual(small('bcdefghij'));
    await queue.publish(...small('k'));
    expect(await queue.texts()).toEqual(small('cdefghijk'));
  });

  test('Q5 Q11: has the room of a message that was lost before its ack', async () => {
    const queue = await openLosing();
    const { claim } = await queue.receive({ max: 1 });
    queue.lose();
    await queue.post('ack', { claim });
    await queue.publish(...small('defghij'));

    expect(await queue.texts()).toEqual(small('abcdefghij'));
  });

  test('T50: a preview that finds a lost message does not rule out a loss', async () => {
    const queue = await openLosing();
    queue.lose();

    expect(await queue.post('preview', { max_length_bytes: 50 })).toMatchObject({
      removals: { complete: false },
    });
  });
});
