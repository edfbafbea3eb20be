/** Message selection and ordering in a group: keys, routing key globs and filters. */
import { describe, expect } from 'vitest';
import {
  ack,
  attemptsIn,
  declareGroup,
  GROUP,
  nack,
  offsetsIn,
  receive,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, publish, told } from '../../support/publish/publish-steps.ts';

const KEYS = ['K', 'L', 'K', undefined, 'K', 'L'];
const keyed = KEYS.map((key, index) => ({ text: `${index}`, ...(key !== undefined && { key }) }));

describe.each(STORES)('messages with the same key, in %s', (store) => {
  const test = groupTest(store);

  test('S13: go to one member at a time, in order', async ({ api }) => {
    await createStream(api);
    await publish(api, keyed);
    await declareGroup(api, { ordering: 'key' });
    const m1 = await receive(api, { member: 'm1', max: 3 });
    expect(offsetsIn(m1)).toEqual([0, 1, 2]);
    expect(offsetsIn(await receive(api, { member: 'm2', max: 10 }))).toEqual([3]);
    expect(await statuses(api)).toMatchObject({ 4: 'deferred', 5: 'deferred' });
    expect(offsetsIn(await receive(api, { member: 'm2', max: 10 }))).toEqual([]);

    await ack(api, m1, { through: 1 });
    expect(offsetsIn(await receive(api, { member: 'm2', max: 10 }))).toEqual([5]);
    await nack(api, m1, { offsets: [2] });
    await api.clock.advance(4_999);
    expect(offsetsIn(await receive(api, { member: 'm3', max: 10 }))).toEqual([]);
    await api.clock.advance(1);
    const again = await receive(api, { member: 'm3', max: 1 });
    expect(attemptsIn(again)).toEqual({ 2: 2 });
    expect(offsetsIn(await receive(api, { member: 'm4', max: 10 }))).toEqual([]);
    await nack(api, again, { terminal: true });
    expect(offsetsIn(await receive(api, { member: 'm4', max: 10 }))).toEqual([4]);
  });

  test('S13: can all be in one claim', async ({ api }) => {
    await createStream(api);
    await publish(api, keyed);
    await declareGroup(api, { ordering: 'key' });
    expect(offsetsIn(await receive(api, { max: 10 }))).toEqual([0, 1, 2, 3, 4, 5]);
  });

  test('S13: are deferred when an earlier one in their claim is nacked', async ({ api }) => {
    await createStream(api);
    await publish(api, keyed);
    await declareGroup(api, { ordering: 'key' });
    const claim = await receive(api, { max: 10 });
    await nack(api, claim, { offsets: [0] });
    expect(await statuses(api)).toMatchObject({ 0: 'ready', 2: 'deferred', 4: 'deferred' });
    expect(await ack(api, claim, { offsets: [2] })).toMatchObject({
      status: 409,
      code: 'claim_lost',
    });
    await ack(api, claim);
    await api.clock.advance(5_000);
    expect(attemptsIn(await receive(api, { member: 'm2' }))).toEqual({ 0: 2, 2: 1, 4: 1 });
  });
});

describe.each(STORES)('routing key globs, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    [['orders.*.created'], 'orders.us.central1.created', true],
    [['orders.*.created'], 'orders.us.created', true],
    [['orders.*.created'], 'orders.created', false],
    [['orders.*.created'], 'x.orders.us.created', false],
    [['orders.*.created'], 'orders.us.created.v2', false],
    [['orders.*'], 'orders.us\nx', true],
    [['a+b.[c]'], 'a+b.[c]', true],
    [['a+b.[c]'], 'aab.c', false],
    [['a.b'], 'axb', false],
    [['*'], 'anything.at.all', true],
    [['*'], '', true],
    [['*'], undefined, false],
    [[], undefined, true],
    [['eu.*', 'us.*'], 'us.1', true],
    [['Orders.*'], 'orders.x', false],
  ] as const)('S14: %j against %j matches: %j', async ([globs, routingKey, isReached], { api }) => {
    await createStream(api);
    const message = { text: 'a', ...(routingKey !== undefined && { routing_key: routingKey }) };
    await publish(api, [message]);
    await declareGroup(api, { routing_key_globs: globs });
    expect(offsetsIn(await receive(api))).toEqual(isReached ? [0] : []);
    expect(await shown(api)).toMatchObject({ claimed: 1, committed: isReached ? 0 : 1 });
  });

  test('S14 F9: apply to undelivered messages after a change', async ({ api }) => {
    await createStream(api);
    const both = Array.from({ length: 20 }, (_, at) => ({
      text: `${at}`,
      routing_key: at % 2 === 0 ? 'eu.1' : 'us.1',
    }));
    await publish(api, both.slice(0, 10));
    await declareGroup(api, { routing_key_globs: ['eu.*'] });
    await ack(api, await receive(api));
    expect(await receive(api)).toMatchObject({ messages: [], committed: 10 });
    await publish(api, both.slice(10));
    const body = { routing_key_globs: ['us.*'] };
    expect(told(await api.call(`PATCH ${GROUP}`, { body }))).toMatchObject({ settings: body });
    expect(offsetsIn(await receive(api))).toEqual([11, 13, 15, 17, 19]);
  });
});

describe.each(STORES)('a group filter, in %s', (store) => {
  const test = groupTest(store);
  const messages = ['a', 'b', 'a', 'c', 'b'].map((value, index) => ({
    text: `${index}`,
    headers: { 'x-stream-filter-value': value, n: index },
  }));

  test.for([
    [{ filter: 'b' }, [1, 4]],
    [{ filter: 'b,c', match: 'any' }, [1, 3, 4]],
    [{ filter: [{ n: 3 }, 'c'] }, [3]],
    [{ filter: 'nothing' }, []],
    [{}, [0, 1, 2, 3, 4]],
  ] as const)(
    'F9 F1: delivers the matching messages: %j',
    async ([settings, delivered], { api }) => {
      await createStream(api);
      await publish(api, messages);
      await declareGroup(api, settings);
      expect(offsetsIn(await receive(api))).toEqual(delivered);
      expect(await shown(api)).toMatchObject({ claimed: 5 });
    },
  );

  test('F9: is stored verbatim, and can be changed', async ({ api }) => {
    await createStream(api);
    const filter = '{"n": 12345678901234567890.10, "é": [ 1 ]}';
    const headers = { 'content-type': 'application/json' };
    const put = await api.call(`PUT ${GROUP}`, { body: `{"filter":${filter}}`, headers });
    expect([put.status, put.text.includes(`"filter":${filter}`)]).toEqual([201, true]);
    const again = await api.call(`PUT ${GROUP}`, { body: `{"filter":${filter}}`, headers });
    expect(again.status).toBe(200);
    const changed = await api.call(`PATCH ${GROUP}`, { body: { lease: '1m' } });
    expect(changed.text).toContain(`"filter":${filter}`);
    expect((await api.call(`GET ${GROUP}`)).text).toContain(`"filter":${filter}`);
    const none = await api.call(`PATCH ${GROUP}`, { body: { filter: null } });
    expect(told(none)).toMatchObject({ status: 200, settings: { filter: null, lease: '1m' } });
  });

  test('F9: uses the match options that were declared before it was added', async ({ api }) => {
    await createStream(api);
    await publish(api, messages);
    await declareGroup(api, { match: 'any', match_unfiltered: true });
    await api.call(`PATCH ${GROUP}`, { body: { filter: 'b,c' } });
    expect(await shown(api)).toMatchObject({
      settings: { filter: 'b,c', match: 'any', match_unfiltered: true },
    });
    expect(offsetsIn(await receive(api))).toEqual([1, 3, 4]);
  });

  test.for([
    [{ filter: 'a,,b' }, 'filter'],
    [{ filter: { 'geo-bbox': 1 } }, 'filter.geo-bbox'],
    [{ filter: 5 }, 'filter'],
  ] as const)('F8: is rejected when invalid: %j', async ([settings, field], { api }) => {
    await createStream(api);
    expect(told(await api.call(`PUT ${GROUP}`, { body: settings }))).toMatchObject({
      status: 400,
      code: 'invalid_filter',
      field: expect.stringContaining(field),
    });
  });
});
