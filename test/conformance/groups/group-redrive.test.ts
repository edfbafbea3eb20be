/** Redriving dead messages. */
import { test as base, describe, expect } from 'vitest';
import { createApi } from '../../support/api.ts';
import { fileInProcess } from '../../support/api-test.ts';
import {
  ack,
  attemptsIn,
  declareGroup,
  GROUP,
  nack,
  receive,
  redrive,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { ok, withBackOff } from '../../support/queues/queue-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

fileInProcess('its hand on the clock');

describe.each(STORES)('dead messages, in %s', (store) => {
  const test = groupTest(store);

  test('S12: are discarded by reason, by offset or all together, and never return', async ({
    api,
  }) => {
    const discard = (body) => ok(api, `POST ${GROUP}/discard`, body);
    await createStream(api);
    await publishEach(api, 6);
    await declareGroup(api);
    const claim = await receive(api);
    await nack(api, claim, { offsets: [0, 1, 2], terminal: true, reason: 'timeout' });
    await nack(api, claim, { offsets: [3, 4], terminal: true, reason: 'bad schema' });
    await nack(api, claim);
    expect(await discard({ offsets: [0, 5] })).toEqual({ discarded: 1 });
    expect(await discard({ reason: 'bad schema' })).toEqual({ discarded: 2 });
    expect(await statuses(api)).toEqual({ 1: 'dead', 2: 'dead', 5: 'ready' });
    expect(await discard({})).toEqual({ discarded: 2 });
    expect(await redrive(api)).toMatchObject({ redriven: 0 });
    expect(await ok(api, `GET ${GROUP}`)).toMatchObject({ dead: 0, ready: 1, dropped: 0 });
  });

  test('S12: are redriven by reason, by offset or all together, with their attempts reset', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const claim = await receive(api);
    await nack(api, claim, { offsets: [3, 9], terminal: true, reason: 'timeout' });
    await nack(api, claim, { offsets: [5], terminal: true, reason: 'bad schema' });
    await ack(api, claim);
    expect(await redrive(api, { reason: 'timeout' })).toEqual({ status: 200, redriven: 2 });
    expect(await statuses(api)).toEqual({ 3: 'ready', 5: 'dead', 9: 'ready' });
    for (let attempt = 1; attempt <= 4; attempt++) {
      const again = await receive(api);
      expect(attemptsIn(again)).toEqual({ 3: attempt, 9: attempt });
      await nack(api, again);
      await api.clock.advance(60_000);
    }
    expect(await statuses(api)).toEqual({ 3: 'dead', 5: 'dead', 9: 'dead' });
    expect(await redrive(api, { offsets: [5, 6] })).toMatchObject({ redriven: 1 });
    expect(await redrive(api)).toMatchObject({ redriven: 2 });
    expect(await redrive(api)).toMatchObject({ redriven: 0 });
  });
});

base.each(STORES)(
  'S12: on %s, a redrive that began before a seek is planned again',
  async (store) => {
    const api = createApi({ store });
    const call = async (line, body) => (await api.call(line, { body })).json();
    const kill = async () => {
      const { claim } = await call('POST /v1/streams/s/groups/g/receive', {});
      await call('POST /v1/streams/s/groups/g/nack', { claim, terminal: true });
    };
    await call('POST /v1/streams/s/messages?create=true', 'a');
    await call('PUT /v1/streams/s/groups/g', {});
    await kill();
    const { groups } = api.components;
    const { rows } = groups;
    groups.rows = async (group, query) => {
      if (query.kind !== 'dead') return await rows(group, query);
      groups.rows = rows;
      await call('POST /v1/streams/s/groups/g/seek', { from: 'first' });
      await kill();
      return await rows(group, query);
    };

    await withBackOff(api, call('POST /v1/streams/s/groups/g/redrive', {}));

    // A stalled helper of the seek would delete a row of the earlier epoch.
    const { entry, state } = await groups.load((await api.components.log.tail('s')).streamId, 'g');
    expect(await rows(entry, { kind: 'open', from: 0, limit: 9 })).toMatchObject([
      { epoch: state.epoch },
    ]);
    await api.close();
  },
);
