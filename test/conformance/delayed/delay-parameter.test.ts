/** The parameter `delay`, which is `delay_ms` with a unit. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';

const WEEK_MS = 604_800_000;

test.for([
  ['streams/s', {}],
  ['queues/q', {}],
  ['super-streams/p', { partitions: 1 }],
  ['exchanges/x', { type: 'fanout', delayed: true }],
])('L2: a publish to %s takes delay=7D', async ([path, settings], { api }) => {
  await api.call(`PUT /v1/${path}`, { body: settings });
  const dueOf = async (query: string): Promise<number> =>
    (await api.call(`POST /v1/${path}/messages?key=k&${query}`, { body: 'a' })).json().held[0].due;

  const before = await dueOf(`delay_ms=${WEEK_MS}`);
  const due = await dueOf('delay=7D');
  expect(due).toBeGreaterThanOrEqual(before);
  expect(due).toBeLessThanOrEqual(await dueOf(`delay_ms=${WEEK_MS}`));
});

test.for([
  ['delay=5', 'a', 'delay', 'is not a duration'],
  ['delay=11Y', 'a', 'delay', 'at most 10Y'],
  ['delay=5s&delay_ms=1', 'a', 'delay', 'mutually exclusive'],
  ['delay=5s&deliver_at=2030-01-01T00:00:00Z', 'a', 'delay', 'mutually exclusive'],
  ['delay=5s', { messages: [{ text: 'a' }] }, 'delay', 'set delay_ms on each message'],
  ['delay_ms=5s', 'a', 'delay_ms', 'use delay'],
])('L2: %s with the body %j is refused', async ([query, body, field, advice], { api }) => {
  await api.call('PUT /v1/streams/s');
  const answer = await api.call(`POST /v1/streams/s/messages?${query}`, { body });
  expect([answer.status, answer.json().field]).toEqual([400, field]);
  expect(JSON.stringify(answer.json())).toContain(advice);
});
