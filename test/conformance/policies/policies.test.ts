/** Policies and operator policies on streams, queues and exchanges. */

import { setTimeout } from 'node:timers/promises';
import { describe, expect } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import {
  rollOutPolicies,
  withPolicyRollout,
} from '../../../lib/services/policies/change-policies.ts';
import { idOf } from '../../support/batches.ts';
import { passMs } from '../../support/delayed-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { told } from '../../support/publish/publish-steps.ts';
import { newQueue } from '../../support/queues/queue-steps.ts';
import { range } from '../../support/read/read-steps.ts';

const call = async (api, line, body) => told(await api.call(line.replace(' ', ' /v1/'), { body }));
const remove = async (api, path) => expect((await api.call(`DELETE /v1/${path}`)).status).toBe(204);
const set = (api, path, { definition, ...rest }) =>
  call(api, `PUT ${path}`, { pattern: '', definition, ...rest });
const effective = async (api, path, name) =>
  Object.values((await call(api, `GET ${path}`)).effective_settings[name]);
const length = (count, rest = {}) => ({ definition: { 'max-length': count }, ...rest });
const messages = (count) => ({ messages: range(0, count).map((at) => ({ text: `${at}` })) });

describe.each(STORES)('policies, in %s', (store) => {
  const test = groupTest(store);

  test('POL2: one policy applies, by priority and then by name', async ({ api }) => {
    await newQueue(api, 'q');
    await set(api, 'policies/c', length(3, { priority: 1 }));
    await set(api, 'policies/b', { definition: { max_length: 2, 'delivery-limit': 7 } });
    expect(await set(api, 'policies/a', length(9))).toMatchObject({
      status: 201,
      rollout: { complete: true, checked: 1, changed: 0 },
    });
    expect(await set(api, 'policies/a', length(1))).toMatchObject({ status: 200 });
    expect(await effective(api, 'queues/q', 'delivery_limit')).toEqual([null, 'default']);

    for (const [name, value] of [
      ['c', 3],
      ['a', 1],
      ['b', 2],
    ]) {
      expect(await effective(api, 'queues/q', 'max_length')).toEqual([value, `policy:${name}`]);
      await remove(api, `policies/${name}`);
    }
    expect(await effective(api, 'queues/q', 'max_length')).toEqual([null, 'default']);
    expect(await call(api, 'GET policies/a')).toMatchObject({ code: 'policy_not_found' });
  });

  test('POL1: matches by an unanchored pattern and by kind', async ({ api }) => {
    const resources = {
      'streams/my-orders': {},
      'queues/orders': {},
      'queues/orders-urgent': { max_priority: 2 },
      [`streams/${'a'.repeat(200)}b`]: {},
    };
    for (const [path, body] of Object.entries(resources)) await call(api, `PUT ${path}`, body);

    for (const [pattern, apply_to, expected] of [
      ['orders', 'all', '1110'],
      ['^orders$', 'all', '0100'],
      ['(a+)+$', 'all', '0000'],
      ['', 'streams', '1001'],
      ['', 'queues', '0110'],
      ['', 'standard_queues', '0100'],
      ['', 'priority_queues', '0010'],
    ]) {
      await set(api, 'policies/p', length(1, { pattern, apply_to }));
      const values = await Promise.all(
        Object.keys(resources).map((path) => effective(api, path, 'max_length')),
      );
      expect(values.map(([value]) => value ?? 0).join(''), `${pattern} ${apply_to}`).toBe(expected);
    }
  });

  test('POL20: the keys of a definition are returned with hyphens', async ({ api }) => {
    const definition = { 'max-length': 2, 'message-ttl': null, expires: '1D' };

    const saved = await set(api, 'policies/p', {
      definition: { max_length: 2, message_ttl: null, expires: '1D' },
    });

    const [listed] = (await call(api, 'GET policies')).items;
    const [exported] = (await call(api, 'GET definitions')).policies;
    for (const one of [saved, listed, exported]) expect(one.definition).toEqual(definition);
  });

  test('POL3 POL5: the lower number wins, and a declaration still compares with its own settings', async ({
    api,
  }) => {
    await call(api, 'PUT streams/s', { max_age: '2D' });
    await set(api, 'policies/p', { definition: { 'max-age': '47h', 'message-ttl': '1ms' } });

    expect(await effective(api, 'streams/s', 'max_age')).toEqual(['47h', 'policy:p']);
    expect(await call(api, 'PUT streams/s', { max_age: '2D' })).toMatchObject({ status: 200 });
    await call(api, 'PATCH streams/s', { max_age: '1h' });
    expect(await effective(api, 'streams/s', 'max_age')).toEqual(['1h', 'argument']);
    await call(api, 'PATCH streams/s', { max_age: null });
    expect(await effective(api, 'streams/s', 'max_age')).toEqual(['47h', 'policy:p']);
  });

  test('POL4 POL6: limits drop messages before the response, and an operator policy caps them', async ({
    api,
  }) => {
    await newQueue(api, 'q');
    await newQueue(api, 'dead');
    await call(api, 'POST queues/q/messages', messages(5));

    await set(api, 'policies/p', {
      pattern: 'q',
      definition: {
        'max-length': 2,
        'message-ttl': 5_000,
        'dead-letter-exchange': '',
        'dead-letter-routing-key': 'dead',
      },
    });
    expect(await call(api, 'GET queues/dead')).toMatchObject({ depth: 3 });
    await set(api, 'operator-policies/o', {
      pattern: 'q',
      definition: { max_length: 1, 'message-ttl': 9_000 },
    });
    expect(await call(api, 'GET queues/dead')).toMatchObject({ depth: 4 });
    expect(await effective(api, 'queues/q', 'max_length')).toEqual([1, 'operator:o']);
    expect(await effective(api, 'queues/q', 'message_ttl')).toEqual(['5s', 'policy:p']);
  });

  test('POL6: new resources get the policy however they are created, and retention follows it', async ({
    api,
  }) => {
    await set(api, 'policies/p', {
      definition: { 'max-age': '1h', 'segment-max-bytes': 1, 'max-length': 50 },
    });
    await call(api, 'PUT streams/declared', {});
    await newQueue(api, 'q');
    await call(api, 'PUT super-streams/parts', { partitions: 2 });
    for (const _ of range(0, 3))
      await call(api, 'POST streams/s/messages?create=true', messages(1));

    for (const path of ['streams/declared', 'queues/q', 'streams/parts-1', 'streams/s'])
      expect(await effective(api, path, 'max_length')).toEqual([50, 'policy:p']);
    expect(await call(api, 'DELETE streams/parts-1')).toMatchObject({ status: 403 });
    await api.clock.advance(3 * 3_600_000);
    await api.maintain();
    expect(await call(api, 'GET streams/s')).toMatchObject({ first: 2 });
  });

  test('POL3 POL6: an exchange gains and loses an alternate and delays', async ({ api }) => {
    await newQueue(api, 'q');
    await call(api, 'PUT exchanges/other', { type: 'fanout' });
    await call(api, 'POST exchanges/other/bindings', {
      destination_type: 'queue',
      destination: 'q',
    });
    await call(api, 'PUT exchanges/x', { type: 'direct', auto_delete: true });
    const publish = (delay) =>
      call(api, 'POST exchanges/x/messages', {
        messages: [{ text: '', headers: { 'x-delay': delay } }],
      });
    expect(await publish(1_000)).toMatchObject({ code: 'no_route' });

    await set(api, 'policies/p', {
      pattern: 'x',
      definition: { 'alternate-exchange': 'other', 'delayed-message': true },
    });
    await call(api, 'PUT exchanges/x2', { type: 'direct', alternate_exchange: 'own' });
    expect(await effective(api, 'exchanges/x2', 'alternate_exchange')).toEqual(['own', 'argument']);
    expect(await effective(api, 'exchanges/x2', 'delayed')).toEqual([true, 'policy:p']);
    expect(await call(api, 'PUT exchanges/x', { type: 'direct', auto_delete: true })).toMatchObject(
      { status: 200, delayed: false },
    );
    expect((await publish(1_000)).held).toHaveLength(1);
    await set(api, 'policies/p', { pattern: 'x', definition: { 'alternate-exchange': 'other' } });
    await passMs(api, 1_000);
    expect(await call(api, 'GET queues/q')).toMatchObject({ depth: 1 });
    await remove(api, 'policies/p');
    expect(await publish(1_000)).toMatchObject({ code: 'no_route' });
    await remove(api, 'exchanges/x');
  });

  test('POL6: progress counts every change while maintenance helps', async ({ api }) => {
    const { components } = api;
    const { catalog } = components;
    for (const at of range(0, 40))
      await catalog.create({ name: `s${at}`, streamId: idOf(at + 1), settings: {}, createdMs: 0 });
    const { saveSettings } = catalog;
    let maintained = Promise.resolve({});
    let saves = 0;
    catalog.saveSettings = async (...args) => {
      if (++saves === 20) {
        maintained = rollOutPolicies(components, () => false);
        await setTimeout(20);
      }
      return await saveSettings(...args);
    };

    await set(api, 'policies/p', length(1));
    await maintained;

    expect((await call(api, 'GET policies')).rollout).toEqual({
      complete: true,
      checked: 40,
      changed: 40,
    });
  });

  test('POL6: maintenance finishes an interrupted change, and catches a resource that raced it', async ({
    api,
  }) => {
    const { components } = api;
    const create = (at) =>
      components.catalog.create({
        name: `s${1_000 + at}`,
        streamId: idOf(at + 1),
        settings: {},
        createdMs: 0,
      });
    for (const at of range(1, 231)) await create(at);
    const { saveSettings } = components.catalog;
    let left = 210;
    components.catalog.saveSettings = (...args) =>
      left-- > 0
        ? saveSettings(...args)
        : Promise.reject(new StoreError('crashed', { kind: 'unavailable', sideEffects: 'none' }));
    expect(await set(api, 'policies/p', length(1))).toMatchObject({
      status: 503,
      side_effects: 'possible',
    });
    expect(await call(api, 'GET policies')).toMatchObject({
      rollout: { complete: false, checked: 200 },
    });
    api.errors.length = 0;
    left = 1_000;
    await create(0);
    const maintain = () =>
      withPolicyRollout({ run: async () => {} }, components).run(new AbortController().signal);

    await maintain();
    expect(await effective(api, 'streams/s1230', 'max_length')).toEqual([1, 'policy:p']);
    expect(await call(api, 'GET policies')).toMatchObject({
      rollout: { complete: true, checked: 230 },
    });
    await api.clock.advance(120_000);
    await maintain();
    expect(await effective(api, 'streams/s1000', 'max_length')).toEqual([1, 'policy:p']);
  });
});

groupTest('embedded')(
  'POL7: an invalid policy names its field, by PUT and by import',
  async ({ api }) => {
    const keys = {
      'max-length': 'abc',
      'message-ttl': true,
      'delayed-message': 'yes',
      'max-age': '10x',
      'queue-type': 'quorum',
      'max-lenght': 1,
    };
    const cases = [
      ...Object.entries(keys).map(([key, value]) => [
        `definition.${key}`,
        { definition: { [key]: value } },
      ]),
      ['definition.max-length', { definition: { 'max-length': 1, max_length: 1 } }],
      ['definition', { definition: null }],
      ['pattern', { pattern: null }],
      ['pattern', { pattern: '[' }],
      ['pattern', { pattern: '(abc){1000}' }],
      ['priority', { priority: 2 ** 53 }],
      ['apply_to', { apply_to: 'topics' }],
    ];

    for (const [field, fields] of cases) {
      const body = { pattern: '', definition: {}, ...fields };
      expect(await call(api, 'PUT policies/p', body)).toMatchObject({ status: 400, field });
      expect(
        await call(api, 'POST definitions', { policies: [{ name: 'p', ...body }] }),
      ).toMatchObject({ status: 400, field: `policies[0].${field}` });
    }
    expect(
      (await set(api, 'operator-policies/o', { definition: { 'max-age': '1D' } })).detail,
    ).toMatch(/max-age.*max-length, max-length-bytes, message-ttl, expires$/);
    expect(await call(api, 'GET policies')).toMatchObject({ items: [] });
  },
);
