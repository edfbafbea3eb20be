/** The publish parameters `copied`, `keep_duplicates` and `skip_through`. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';

const STREAM = '/v1/streams/s';

test('CP6: skip_through raises the highest id, and stores nothing', async ({ api }) => {
  await api.call(`PUT ${STREAM}`);
  const skip = (query: string) => api.call(`POST ${STREAM}/messages?publisher=p&${query}`);
  for (const id of [7, 7, 3]) {
    const json = (await skip(`skip_through=${id}&epoch=2`)).json();
    expect(json).toMatchObject({ stored: 0, duplicates: 0, tail: 0 });
    expect(Object.keys(json)).not.toContain('warnings');
  }
  expect((await skip('skip_through=9&epoch=1')).json().code).toBe('publisher_fenced');
  expect((await api.call(`GET ${STREAM}/publishers/p`)).json()).toMatchObject({
    publishing_id: 7,
    epoch: 2,
  });
  const body = {
    publisher: 'p',
    publishing_id: 7,
    epoch: 2,
    messages: [{ text: 'a' }, { text: 'b' }],
  };
  expect((await api.call(`POST ${STREAM}/messages`, { body })).json()).toMatchObject({
    stored: 1,
    duplicates: 1,
  });
});

test.for([
  ['skip_through=1', undefined, 'skip_through'],
  ['skip_through=1&publisher=p', 'a', 'skip_through'],
  ['skip_through=1&publisher=p&create=true', undefined, 'create'],
  ['skip_through=1&publisher=p&publishing_id=1', undefined, 'publishing_id'],
  ['copied=true', 'a', 'copied'],
  ['keep_duplicates=true', 'a', 'keep_duplicates'],
])('CP5 CP6: %s with the body %s is refused', async ([query, body, field], { api }) => {
  await api.call(`PUT ${STREAM}`);
  const answer = await api.call(`POST ${STREAM}/messages?${query}`, { body });
  expect([answer.status, answer.json().field]).toEqual([400, field]);
});

test('CP5 DL7: copied keeps only the well-formed entries of x-death', async ({ api }) => {
  await api.call(`PUT ${STREAM}`);
  const death = { queue: 'q', reason: 'rejected', count: 2, time: 1_700_000_000_123 };
  const messages = [[null, 'x', { queue: 1 }, { ...death, offset: '4' }], 'text'].map((deaths) => ({
    text: 'a',
    headers: { 'x-death': deaths, n: 1 },
  }));
  await api.call(`POST ${STREAM}/messages?copied=true&publisher=p&publishing_id=1`, {
    body: { messages },
  });
  const json = (await api.call(`GET ${STREAM}/messages?from=first`)).json();
  expect(json.messages.map(({ headers }) => headers)).toEqual([
    { n: 1, 'x-death': [{ ...death, exchange: '', 'routing-keys': [], republished: true }] },
    { n: 1 },
  ]);
});
