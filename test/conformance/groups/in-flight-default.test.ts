/** A group whose user has set no `max_in_flight`. */
import { describe, expect } from 'vitest';
import { declareGroup, GROUP, receive, shown } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, numbered, publish, told } from '../../support/publish/publish-steps.ts';

describe.each(STORES)('in %s', (store) => {
  const test = groupTest(store);

  test('S50: a member gets 10,000 messages unless max_in_flight is set', async ({ api }) => {
    await createStream(api);
    for (let n = 0; n < 11; n++) await publish(api, numbered(1_000));
    await declareGroup(api);
    const received = async () => (await receive(api, { max: 5_000 })).messages.length;

    expect([await received(), await received(), await received()]).toEqual([5_000, 5_000, 0]);
  });

  test('S50: a description and an export tell a set max_in_flight from an unset one', async ({
    api,
  }) => {
    const stated = async () => {
      const [exported] = (await api.call('GET /v1/definitions')).json().groups;
      return [(await shown(api)).settings.max_in_flight, exported.max_in_flight];
    };
    await createStream(api);
    await declareGroup(api);
    expect(await stated()).toEqual([null, undefined]);

    for (const max_in_flight of [1_000, 10_000]) {
      await api.call(`PATCH ${GROUP}`, { body: { max_in_flight } });
      expect(await stated()).toEqual([max_in_flight, max_in_flight]);
    }

    await api.call(`PATCH ${GROUP}`, { body: { max_in_flight: null } });
    expect(await stated()).toEqual([null, undefined]);
  });

  test('S51: a declaration without max_in_flight matches a stored 1,000, and keeps it', async ({
    api,
  }) => {
    await createStream(api);
    await declareGroup(api, { lease: '5s', max_in_flight: 1_000 });
    const declare = (body: object) => api.call(`PUT ${GROUP}`, { body });

    expect((await declare({ lease: '5s' })).status).toBe(200);
    expect(await shown(api)).toMatchObject({ settings: { max_in_flight: 1_000 } });
  });

  test.for([
    [999, undefined],
    [null, 999],
    [10_000, 1_000],
    [1_000, 10_000],
  ])('S51: a stored max_in_flight of %s differs from %s', async ([stored, declared], { api }) => {
    await createStream(api);
    await declareGroup(api, { max_in_flight: stored });

    const answer = await api.call(`PUT ${GROUP}`, {
      body: { lease: '30s', max_in_flight: declared },
    });

    expect(told(answer)).toMatchObject({ status: 409, field: 'max_in_flight' });
  });

  test('S53: a declaration of 1,000 matches an unset max_in_flight, and sets it', async ({
    api,
  }) => {
    await createStream(api);
    await publish(api, numbered(1_001));
    await declareGroup(api, { lease: '5s' });
    const declare = (body: object) => api.call(`PUT ${GROUP}`, { body });

    const other = await declare({ lease: '5s', max_in_flight: 1_000, max_attempts: 9 });
    expect(told(other)).toMatchObject({ status: 409, field: 'max_attempts' });
    expect(await shown(api)).toMatchObject({ settings: { max_in_flight: null } });

    const answer = await declare({ lease: '5s', max_in_flight: 1_000 });
    expect([answer.status, answer.json().settings.max_in_flight]).toEqual([200, 1_000]);
    expect((await receive(api, { max: 2_000 })).messages).toHaveLength(1_000);
    expect((await declare({ lease: '5s' })).status).toBe(200);
  });

  test.for([
    [null, 10_000],
    [10_000, null],
  ])('S54: a stored max_in_flight of %s matches %s', async ([stored, declared], { api }) => {
    await createStream(api);
    await declareGroup(api, { max_in_flight: stored });

    const answer = await api.call(`PUT ${GROUP}`, { body: { max_in_flight: declared } });

    expect([answer.status, answer.json().settings.max_in_flight]).toEqual([200, stored]);
  });

  test('S52: an import without max_in_flight unsets a stored 1,000', async ({ api }) => {
    await createStream(api);
    await declareGroup(api, { max_in_flight: 1_000 });

    const body = { groups: [{ stream: 's', name: 'g' }] };
    const { changes } = (await api.call('POST /v1/definitions', { body })).json();

    expect(changes).toMatchObject([{ before: { max_in_flight: 1_000 } }]);
    expect(await shown(api)).toMatchObject({ settings: { max_in_flight: null } });
  });
});
