/** Warnings about delayed publishes that may never be delivered. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { warned } from '../../support/warning-steps.ts';

const HOUR_MS = 3_600_000;
const OUTLASTS = ['delay_exceeds_expires expires'];
const NOT_FOUND = ['delayed_original_not_found idempotency_key'];

function delayedBy(...delays: number[]) {
  return {
    messages: delays.map((delay_ms, at) => ({
      text: 'a',
      key: 'k',
      delay_ms,
      idempotency_key: `${at}`,
    })),
  };
}

test.for([
  [{ expires: '1h' }, HOUR_MS + 1, OUTLASTS],
  [{ expires: '1h' }, HOUR_MS, []],
  [{}, HOUR_MS + 1, []],
])(
  'L26: a queue with %j and a delay of %i ms warns with %j',
  async ([settings, ms, causes], { api }) => {
    await ok(api, 'PUT /v1/queues/q', settings);

    expect(await warned(api, 'POST /v1/queues/q/messages', delayedBy(0, 60_000, ms))).toEqual(
      causes,
    );
  },
);

test("L26: a policy's expires counts", async ({ api }) => {
  await ok(api, 'PUT /v1/policies/p', { pattern: '^q$', definition: { expires: HOUR_MS } });
  await ok(api, 'PUT /v1/queues/q', {});

  expect(await warned(api, 'POST /v1/queues/q/messages', delayedBy(2 * HOUR_MS))).toEqual(OUTLASTS);
});

test.for([
  ['streams', {}],
  ['queues', {}],
  ['super-streams', { partitions: 2 }],
  ['exchanges', { type: 'fanout', delayed: true }],
])(
  'L27: %s warn of a delayed repeat unless its original is found',
  async ([kind, settings], { api }) => {
    await ok(api, `PUT /v1/${kind}/d`, settings);
    const line = `POST /v1/${kind}/d/messages`;
    const mailing = delayedBy(HOUR_MS, HOUR_MS);
    const { held, warnings } = await ok(api, line, mailing);

    expect(warnings).toBeUndefined();
    expect(await warned(api, line, mailing)).toEqual([]);
    expect(await warned(api, line, delayedBy(0))).toEqual([]);
    expect(await warned(api, line, delayedBy(2 * HOUR_MS))).toEqual(NOT_FOUND);
    await api.call(`DELETE /v1/delayed/${held[1].id}`);
    expect(await warned(api, line, mailing)).toEqual(NOT_FOUND);
  },
);

test('L27: the key of a whole request counts', async ({ api }) => {
  const line = 'POST /v1/streams/s/messages?create=true&idempotency_key=k';
  const body = { messages: ['a', 'b'].map((text) => ({ text, delay_ms: HOUR_MS })) };
  const { held } = await ok(api, line, body);

  expect(await warned(api, line, body)).toEqual([]);
  await api.call(`DELETE /v1/delayed/${held[0].id}`);
  expect(await warned(api, line, body)).toEqual(NOT_FOUND);
});
