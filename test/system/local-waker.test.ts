import { getEventListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { idOf } from '../support/batches.ts';

const [ONE, OTHER] = [idOf(1), idOf(2)];
const never = () => new AbortController().signal;

/** Whether the promise is settled once everything that is due now has run. */
async function isDone(promise: Promise<void>): Promise<boolean> {
  let done = false;
  void promise.then(() => {
    done = true;
  });
  await new Promise((resolve) => setImmediate(resolve));
  return done;
}

describe('LR2: a watch', () => {
  test('resolves on each wake of its own stream only', async () => {
    const waker = createLocalWaker();
    const watch = waker.watch(ONE);
    const waiting = watch.changed(never());

    waker.wake(OTHER);
    expect(await isDone(waiting)).toBe(false);
    waker.wake(ONE);
    expect(await isDone(waiting)).toBe(true);
    expect(await isDone(watch.changed(never()))).toBe(false);
  });

  test('coalesces wakes from before the wait into one', async () => {
    const waker = createLocalWaker();
    waker.wake(ONE);
    const watch = waker.watch(ONE);
    expect(await isDone(watch.changed(never()))).toBe(false);
    waker.wake(ONE);
    waker.wake(ONE);

    expect(await isDone(watch.changed(never()))).toBe(true);
    expect(await isDone(watch.changed(never()))).toBe(false);
  });

  test('is woken together with all others', async () => {
    const waker = createLocalWaker();
    const waits = Array.from({ length: 10_000 }, () => waker.watch(ONE).changed(never()));
    const woken = Promise.all(waits);
    expect(await isDone(Promise.race(waits))).toBe(false);
    waker.wake(ONE);

    expect(await woken).toHaveLength(10_000);
  });

  test('among many is woken in order, in batches that yield to the event loop', async () => {
    const waker = createLocalWaker();
    const woken: number[] = [];
    const watches = Array.from({ length: 1_000 }, () => waker.watch(ONE));
    watches.forEach((watch, index) => {
      void watch.changed(never()).then(() => woken.push(index));
    });
    waker.wake(ONE);
    await new Promise((resolve) => setImmediate(resolve));
    const early = woken.length;
    while (woken.length < watches.length) await new Promise((resolve) => setImmediate(resolve));

    expect(early).toBeLessThan(200);
    expect(woken).toEqual(watches.map((_, index) => index));
  });

  test.each([
    ['of one stream', () => ONE, 241],
    ['of different streams', idOf, 31],
  ])('that shares reads with others %s is woken in a batch of its cost', async (_, id, size) => {
    const waker = createLocalWaker();
    const streams = Array.from({ length: 1_000 }, (_, index) => id(index + 10));
    let woken = 0;
    for (const stream of streams)
      void waker
        .watch(stream, { sharesReads: true })
        .changed(never())
        .then(() => woken++);
    // Overfills the first batch by one, so that all streams are queued when the second one starts.
    for (let count = 0; count < 33; count++) waker.watch(OTHER);
    for (const stream of new Set([OTHER, ...streams])) waker.wake(stream);
    await new Promise((resolve) => setImmediate(resolve));

    expect(woken).toBe(size);
  });

  test('is not woken after it is closed, and releases its waiter', async () => {
    const waker = createLocalWaker();
    const [watch, other] = [waker.watch(ONE), waker.watch(ONE)];
    const waiting = watch.changed(never());
    watch.close();

    expect(await isDone(waiting)).toBe(true);
    waker.wake(ONE);
    expect(await isDone(watch.changed(never()))).toBe(false);
    expect(await isDone(other.changed(never()))).toBe(true);
  });
});

describe('LR5: a signal', () => {
  test('ends a wait immediately, even if it was already aborted', async () => {
    const watch = createLocalWaker().watch(ONE);
    const client = new AbortController();
    const waiting = watch.changed(client.signal);
    expect(await isDone(waiting)).toBe(false);
    client.abort();

    expect(await isDone(waiting)).toBe(true);
    expect(await isDone(watch.changed(client.signal))).toBe(true);
  });

  test('keeps no listener after the wait ends', async () => {
    const waker = createLocalWaker();
    const watch = waker.watch(ONE);
    const { signal } = new AbortController();
    for (let round = 0; round < 100; round++) {
      const waiting = watch.changed(signal);
      expect(getEventListeners(signal, 'abort')).toHaveLength(1);
      waker.wake(ONE);
      await waiting;
    }
    void watch.changed(signal);
    watch.close();

    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});
