/** Hedged GETs: when the second is sent, which response wins, and how many are allowed. */
import { expect, test } from 'vitest';
import {
  createHedgedGet,
  rangeSizeClass,
  type SizeClass,
} from '../../../lib/stores/aws/sdk/hedged-get.ts';
import { createManualClock, settle } from '../../support/manual-clock.ts';

interface Sent {
  readonly signal: AbortSignal;
  readonly answer: (value: string) => void;
  readonly fail: (error: Error) => void;
}

function createGets() {
  const clock = createManualClock(0);
  let hedges = 0;
  const hedged = {
    add: (count: number) => {
      hedges += count;
    },
  };
  const gets = createHedgedGet({ clock, hedged });
  const sent: Sent[] = [];
  const outer = new AbortController();
  const get = (sizeClass: SizeClass = 'small') =>
    gets.run(sizeClass, outer.signal, (signal) => {
      const { promise, resolve, reject } = Promise.withResolvers<string>();
      sent.push({ signal, answer: resolve, fail: reject });
      return promise;
    });
  /** Runs a GET that takes this long and is sent once. */
  const took = async (ms: number, sizeClass?: SizeClass) => {
    const result = get(sizeClass);
    const request = sent.at(-1);
    await clock.advance(ms);
    request?.answer('');
    await result;
  };
  return { clock, sent, get, took, outer, hedges: () => hedges };
}

/** Returns the delay between the first GET and the hedged one. */
async function delayOf({ clock, sent, get }: ReturnType<typeof createGets>, sizeClass: SizeClass) {
  const before = sent.length;
  const result = get(sizeClass);
  let delayMs = 0;
  for (; sent.length === before + 1 && delayMs < 1_000; delayMs++) await clock.advance(1);
  sent.at(-1)?.answer('');
  await result;
  return delayMs;
}

test('a fast GET is sent once, and leaves no timer', async () => {
  const gets = createGets();
  const result = gets.get();
  await gets.clock.advance(499);
  gets.sent[0]?.answer('first');

  expect(await result).toBe('first');
  await gets.clock.advance(10_000);
  expect(gets.sent).toHaveLength(1);
  expect(gets.clock.waiting()).toBe(0);
  expect(gets.hedges()).toBe(0);
});

test.each([
  [0, 'first'],
  [1, 'second'],
])('of two GETs, response %i wins and the other is aborted', async (index, value) => {
  const gets = createGets();
  const result = gets.get();
  await gets.clock.advance(500);
  expect(gets.sent).toHaveLength(2);
  gets.sent[index]?.answer(value);

  expect(await result).toBe(value);
  expect(gets.sent[1 - index]?.signal.aborted).toBe(true);
  expect(gets.hedges()).toBe(1);
});

test('a failure waits for the other GET, and the last failure is thrown', async () => {
  const gets = createGets();
  const [one, two] = [new Error('one'), new Error('two')];
  const result = gets.get().catch((error) => error);
  await gets.clock.advance(500);
  gets.sent[1]?.fail(two);
  await settle();
  gets.sent[0]?.fail(one);

  expect(await result).toBe(one);
});

test('a GET that fails early is not sent again', async () => {
  const gets = createGets();
  const result = gets.get().catch(({ message }) => message);
  gets.sent[0]?.fail(new Error('early'));

  expect(await result).toBe('early');
  await gets.clock.advance(10_000);
  expect(gets.sent).toHaveLength(1);
});

test('aborting the caller aborts both GETs', async () => {
  const gets = createGets();
  void gets.get();
  await gets.clock.advance(500);
  gets.outer.abort();

  expect(gets.sent.map(({ signal }) => signal.aborted)).toEqual([true, true]);
});

test('the hedge delay is the 95th percentile for the size class, and at least 50 ms', async () => {
  const gets = createGets();
  for (let n = 100; n >= 1; n--) {
    await gets.took(n, 'small');
    await gets.took(2 * n, 'block');
  }

  expect(await delayOf(gets, 'small')).toBe(96);
  expect(await delayOf(gets, 'block')).toBe(192);
  for (let n = 1; n <= 100; n++) await gets.took(5, 'small');
  expect(await delayOf(gets, 'small')).toBe(50);
});

test('the hedge delay is half a second until there are twenty samples', async () => {
  const gets = createGets();
  for (let n = 1; n < 20; n++) await gets.took(1);
  expect(await delayOf(gets, 'small')).toBe(500);
  expect(await delayOf(gets, 'small')).toBeLessThan(500);
});

test('at most one GET in twenty is hedged when all are slow', async () => {
  const gets = createGets();
  for (let n = 1; n <= 400; n++) {
    const result = gets.get();
    const request = gets.sent.at(-1);
    await gets.clock.advance(600);
    request?.answer('');
    await result;
  }

  expect(gets.hedges()).toBe(1 + 400 / 20);
  expect(gets.sent).toHaveLength(400 + gets.hedges());
});

test.each<[number, SizeClass]>([
  [1, 'small'],
  [65_536, 'small'],
  [65_537, 'block'],
  [2_097_152, 'block'],
  [2_097_153, 'large'],
])('%i bytes are %s', (bytes, sizeClass) => {
  expect(rangeSizeClass(bytes)).toBe(sizeClass);
});
