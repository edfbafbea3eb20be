import { expect, test } from 'vitest';
import { REQUEST_BYTES_MAX } from '../../../lib/core/log/limits.ts';
import { readBody } from '../../../lib/protocols/http/body/read-body.ts';
import {
  createBodyBudget,
  FREE_BYTES_MAX,
} from '../../../lib/protocols/http/shared/body-budget.ts';
import { settle } from '../../support/manual-clock.ts';

const LARGE = FREE_BYTES_MAX + 1;

/** Returns whether the promise has settled after all pending work has run. */
async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  void promise.then(() => {
    settled = true;
  });
  await settle();
  return settled;
}

function chunkedRequest(size: number): Request {
  const body = new ReadableStream({
    start(controller) {
      controller.enqueue(new Uint8Array(size));
      controller.close();
    },
  });
  return new Request('http://127.0.0.1/', { method: 'POST', body, duplex: 'half' });
}

test('large bodies wait for capacity in arrival order, and small ones do not wait', async () => {
  const budget = createBodyBudget(2 * LARGE);
  const [first, second] = [await budget.acquire(LARGE), await budget.acquire(LARGE)];
  const third = budget.acquire(2 * LARGE);
  const fourth = budget.acquire(LARGE);

  expect(await isSettled(budget.acquire(FREE_BYTES_MAX))).toBe(true);
  first();
  first();
  expect(await isSettled(third)).toBe(false);
  second();
  expect(await isSettled(third)).toBe(true);
  expect(await isSettled(fourth)).toBe(false);
  (await third)();
  expect(await isSettled(fourth)).toBe(true);
});

test('a body larger than the whole budget is admitted exclusively', async () => {
  const budget = createBodyBudget(LARGE);
  const release = await budget.acquire(5 * LARGE);
  const next = budget.acquire(LARGE);

  expect(await isSettled(next)).toBe(false);
  release();
  expect(await isSettled(next)).toBe(true);
});

test('a body of unknown length takes budget only once it is large, and releases it', async () => {
  const budget = createBodyBudget(REQUEST_BYTES_MAX);
  const release = await budget.acquire(REQUEST_BYTES_MAX);
  const small = await readBody({ raw: chunkedRequest(FREE_BYTES_MAX), bodies: budget });
  expect(small.bytes.length).toBe(FREE_BYTES_MAX);

  const large = readBody({ raw: chunkedRequest(LARGE), bodies: budget });
  expect(await isSettled(large)).toBe(false);
  release();
  const reserved = await large;
  const next = budget.acquire(LARGE);
  expect(await isSettled(next)).toBe(false);
  reserved.release();
  expect(await isSettled(next)).toBe(true);
});
