/** Fails each table call of each operation in turn, from its first write on. */
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import { REDRIVEN_ROWS_MAX } from '../../../lib/core/groups/plan-redrive.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createFleet, viewOf, WRITES } from './fleet.ts';
import { OPERATIONS } from './operations.ts';

const GROUP = 'streams/s/groups/g';
/** They first record a member's presence or the use of a queue, which is no side effect (SPEC T20). */
const RECORDING = ['receiveFromPartitions', 'leaveQueue'];

function acknowledging({ given, request: [line, body] }) {
  return {
    given: [...given, [line, body]],
    request: [line, { ...body, settle: { claim: '$claim' } }],
  };
}

const CASES = {
  ...OPERATIONS,
  'a receive with an ack': acknowledging(OPERATIONS.receive),
  'a receive from a queue with an ack': acknowledging(OPERATIONS.receiveFromQueue),
  'a receive from partitions with an ack': acknowledging(OPERATIONS.receiveFromPartitions),
  'a discard of more rows than one write holds': {
    given: [
      [
        'POST streams/s/messages?create=true',
        { messages: Array(REDRIVEN_ROWS_MAX + 1).fill({ text: 'a' }) },
      ],
      [`PUT ${GROUP}`, { start: 'first', max_attempts: 1 }],
      ...Array.from({ length: REDRIVEN_ROWS_MAX + 1 }, (_, at) => [
        [`POST ${GROUP}/receive`, { member: 'w', max: 1 }],
        [`POST ${GROUP}/nack`, { claim: '$claim', reason: `failure ${at}` }],
      ]).flat(),
    ],
    request: [`POST ${GROUP}/discard`, {}],
  },
  'an import of several streams': {
    given: [],
    request: ['POST definitions', { streams: [{ name: 's' }, { name: 't' }] }],
  },
};

/** The calls after the failed one are slow, so that a request that does not wait for them responds first. */
function failing(table, index) {
  const network = { through: {}, hasFailed: false, running: 0 };
  let calls = 0;
  for (const kind of Object.keys(table))
    network.through[kind] = async (...args) => {
      if (network.hasFailed) {
        network.running += Number(WRITES.includes(kind));
        await setImmediate();
        await setImmediate();
        network.running -= Number(WRITES.includes(kind));
      } else if ((calls > 0 || WRITES.includes(kind)) && calls++ === index) {
        network.hasFailed = true;
        throw unavailableError('throttled');
      }
      return await table[kind](...args);
    };
  return network;
}

/** Returns false if the request has no call with this index. */
async function failCall(name, index) {
  const { given, request } = CASES[name];
  const fleet = createFleet();
  const earlier = fleet.instance({ skewMs: -5_000 });
  for (const one of given) expect((await earlier.send(one)).status).toBeLessThan(300);
  const before = fleet.table.items();
  const network = failing(fleet.table, index);
  const answer = await fleet.instance(network).send(request);
  if (answer.status < 300) return network.hasFailed;

  expect(answer.status, answer.text).toBe(503);
  expect(network.running, `writes in progress after call ${index} failed`).toBe(0);
  const after = fleet.table.items();
  const claimsNone = answer.json().side_effects === 'none' && !RECORDING.includes(name);
  if (claimsNone && !isDeepStrictEqual(after, before))
    expect(await viewOf(fleet, after), `call ${index}`).toEqual(await viewOf(fleet, before));
  return true;
}

describe('T20: a request that fails waits for its writes, and reports their side effects', () => {
  for (const name of Object.keys(CASES))
    test(name, async () => {
      let index = 0;
      while (await failCall(name, index)) index++;

      expect(index, 'calls of the request').toBeGreaterThan(0);
    });
});

test('T20: a long poll that fails after its ack reports side effects', async () => {
  const {
    given,
    request: [line, body],
  } = acknowledging(OPERATIONS.receive);
  const fleet = createFleet();
  let isDown = false;
  const get = (key) =>
    isDown ? Promise.reject(unavailableError('throttled')) : fleet.table.get(key);
  const api = fleet.instance({ through: { ...fleet.table, get } });
  for (const one of given) await api.send(one);
  const polling = api.send([line, { ...body, wait: '5s' }]);
  await expect.poll(async () => (await api.send([`GET ${GROUP}`])).json().lag.messages).toBe(0);
  isDown = true;
  await api.clock.advance(5_000);

  expect((await polling).json()).toMatchObject({ status: 503, side_effects: 'possible' });
});
