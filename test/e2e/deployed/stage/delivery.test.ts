/** Groups and delayed messages on the deployed functions, with their real roles and the real clock. */
import { expect, test } from 'vitest';
import { streamId } from '../../../../lib/core/log/ids.ts';
import { streamPrefix } from '../../../../lib/stores/format/object-key.ts';
import { heldIn } from '../../../support/delayed-steps.ts';
import {
  ack,
  attemptsIn,
  declareGroup,
  GROUP,
  LOST,
  nack,
  receive,
  redrive,
  seek,
  shown,
  statuses,
} from '../../../support/groups/group-steps.ts';
import {
  declareSuperGroup,
  fill,
  leaveSuper,
  placesIn,
  take,
} from '../../../support/groups/super-group-steps.ts';
import {
  createStream,
  publish,
  readTexts,
  STREAM,
} from '../../../support/publish/publish-steps.ts';
import { endpoint } from '../../../support/push/calls.ts';
import { publishEach } from '../../../support/read/read-steps.ts';
import { openBucket } from '../bucket.ts';
import { functionUrlApi, httpApi } from '../stage-api.ts';

/** Too large for an item, so it is stored in an object. */
const LARGE = 'x'.repeat(10_000);

test('S2 S3 S8 S12: one function settles what the other delivered', async () => {
  const [one, other] = [functionUrlApi(), httpApi()];
  await createStream(one);
  await publishEach(one, 4);
  await declareGroup(one, { lease: '1h', max_attempts: 2, backoff: { base: 0 } });
  const first = await receive(one, { request_id: 'r' });
  expect(await receive(other, { request_id: 'r' })).toMatchObject({ claim: first.claim });
  await nack(other, first, { offsets: [1, 2] });
  const second = await receive(one, { settle: { claim: first.claim } });
  expect(attemptsIn(second)).toEqual({ 1: 2, 2: 2 });
  await nack(other, second);
  expect(await statuses(one)).toEqual({ 1: 'dead', 2: 'dead' });

  expect(await redrive(other)).toMatchObject({ redriven: 2 });
  const third = await receive(one);
  expect(attemptsIn(third)).toEqual({ 1: 1, 2: 1 });
  await seek(other, 'first');
  expect(await ack(one, third)).toEqual(LOST);
  expect(await shown(one)).toMatchObject({ committed: 0, ready: 0, inflight: 0, dead: 0 });
});

test('S16 SS6: a partition moves to the next member when its owner leaves', async () => {
  const api = functionUrlApi();
  await declareSuperGroup(api, { lease: '1h', mode: 'single_active' }, 2);
  await fill(api, 0, 2);
  expect(placesIn(await take(api, 'ada'))).toEqual(['0/0', '0/1']);
  expect(placesIn(await take(api, 'bob'))).toEqual([]);
  await leaveSuper(api, 'ada');
  expect(placesIn(await take(api, 'bob'))).toEqual(['0/0', '0/1']);
});

test('L5 L11: a message that is due soon wakes the deliver function', async () => {
  const api = functionUrlApi();
  await createStream(api);
  expect(heldIn(await publish(api, [{ text: LARGE, delay_ms: 1_000 }]))).toHaveLength(1);
  await expect.poll(() => readTexts(api), { timeout: 45_000, interval: 250 }).toEqual([LARGE]);
});

test('SC3: the deliver function publishes a schedule', async () => {
  const api = functionUrlApi();
  await createStream(api);
  const { name: stream } = (await api.call(`GET ${STREAM}`)).json();
  const body = { stream, at: Date.now() + 1_000, message: { text: LARGE } };
  expect((await api.call('PUT /v1/schedules/soon', { body })).status).toBe(201);
  await expect.poll(() => readTexts(api), { timeout: 45_000, interval: 250 }).toEqual([LARGE]);
  expect((await api.call('DELETE /v1/schedules/soon')).status).toBe(204);
});

test('L10: cancelling a delayed message deletes its object', async () => {
  const api = functionUrlApi();
  await createStream(api);
  const id = streamId(String((await api.call(`GET ${STREAM}`)).json()['stream_id']));
  const objects = () => openBucket().names(streamPrefix(id));
  const [held] = heldIn(await publish(api, [{ text: LARGE, delay_ms: 3_600_000 }]));
  expect(await objects()).toHaveLength(1);
  expect((await api.call(`DELETE /v1/delayed/${held?.id}`)).status).toBe(204);
  expect(await objects()).toEqual([]);
});

test('PU8 PU14: a publish wakes the push function, which calls a URL and retries', async () => {
  const api = functionUrlApi();
  const { url, received } = await endpoint((response) =>
    response.writeHead(received.length === 1 ? 500 : 204).end(),
  );
  await createStream(api);
  await declareGroup(api, { backoff: { base: 0 } });
  expect((await api.call(`PUT ${GROUP}/push`, { body: { url } })).status).toBe(201);
  await publish(api, [{ text: 'an order' }]);

  await expect
    .poll(() => shown(api), { timeout: 45_000, interval: 250 })
    .toMatchObject({ committed: 1, push: { state: 'idle' } });
  expect(received.map(({ headers, body }) => `${headers['varve-attempt']} ${body}`)).toEqual([
    '1 an order',
    '2 an order',
  ]);
});
