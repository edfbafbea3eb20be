/** A rollback of `varve/cdk` keeps retries from the retention of 0.9.0, while that version can use the table. */
import { expect, test, vi } from 'vitest';
import { nack, receive } from '../support/groups/group-steps.ts';
import { createStack, logged, rolledBack } from './fake-stack.ts';

const PUSH = { push: { function: 'f' } };
const STREAM_ORDER = { ordering: 'stream' };
const PROTECTED = { retain_retries: true };

const documentOf = (fields) => ({
  streams: [{ name: 's' }],
  groups: [{ stream: 's', name: 'g', ...fields }],
});

function stackAt(writable, version = writable) {
  const layout = {
    writable: async (needed) => needed <= writable,
    state: async () => ({ version, writable, supported: 13 }),
  };
  return createStack({}, { store: 'aws', layout });
}

async function claimOneMessage({ api }) {
  await api.call('POST /v1/streams/s/messages', { body: { messages: [{ text: 'a' }] } });
  return await receive(api);
}

async function failOneMessage(stack, fields = {}) {
  await nack(stack.api, await claimOneMessage(stack), fields);
}

function failRequests(isFailing) {
  const send = fetch;
  vi.stubGlobal('fetch', async (url, init) =>
    isFailing(url, init) ? new Response('', { status: 500 }) : send(url, init),
  );
}

test.for(
  [
    { change: 'a target', failed: PUSH },
    { change: 'stream order', failed: STREAM_ORDER },
  ].flatMap((one) => [
    { ...one, table: 'before its upgrade', layouts: [12], kept: PROTECTED },
    { ...one, table: 'during its upgrade', layouts: [12, 13], kept: PROTECTED },
    { ...one, table: 'after its upgrade', layouts: [13], kept: {} },
  ]),
)(
  'CDK3 T31: a rollback of $change leaves $kept on a table $table, and the worker can declare its group',
  async ({ failed, layouts, kept }) => {
    await using stack = stackAt(...layouts);
    await stack.create(documentOf());
    await failOneMessage(stack);

    const { restored } = await rolledBack(stack, documentOf(), documentOf(failed));

    expect(restored.groups).toEqual(documentOf(kept).groups);
    expect(logged('rollback_kept').flatMap(({ fields }) => fields)).toEqual(Object.keys(kept));
    expect((await stack.api.call('PUT /v1/streams/s/groups/g', { body: {} })).status).toBe(200);
  },
);

test.for([
  { state: 'is in flight', start: claimOneMessage },
  { state: 'is postponed', start: (stack) => failOneMessage(stack, { delay: '1h' }) },
])('CDK3: a rollback of a target protects a message that $state', async ({ start }) => {
  await using stack = stackAt(12);
  await stack.create(documentOf());
  await start(stack);

  const { restored } = await rolledBack(stack, documentOf(), documentOf(PUSH));

  expect(restored.groups).toEqual(documentOf(PROTECTED).groups);
});

test('CDK3: a rollback from a hold to a dead-letter queue protects the retries', async () => {
  await using stack = stackAt(12);
  const of = (fields) => ({
    ...documentOf({ ordering: 'key', ...fields }),
    queues: [{ name: 'd' }],
  });
  const earlier = { dead_letter_exchange: '', dead_letter_routing_key: 'd' };
  await stack.create(of(earlier));

  const { restored } = await rolledBack(stack, of(earlier), of({ on_failure: 'hold' }));

  expect(restored.groups).toEqual(of({ ...earlier, ...PROTECTED }).groups);
});

test.for([PUSH, STREAM_ORDER])(
  'CDK3: a rollback of %j completes and protects the retries if the layout is unknown',
  async (failed) => {
    await using stack = stackAt(13);
    await stack.create(documentOf());
    await failOneMessage(stack);
    failRequests((url) => url.endsWith('/overview'));

    const { restored } = await rolledBack(stack, documentOf(), documentOf(failed));

    expect(restored.groups).toEqual(documentOf(PROTECTED).groups);
  },
);

// A service of 0.9.0 refuses a declaration without the setting, so the rollback sets it only where 0.9.0 did.
test.for([
  { what: 'a target with no started message', earlier: {}, failed: PUSH },
  { what: 'another setting', earlier: {}, failed: { lease: '1min' }, hasRetry: true },
  {
    what: 'a target under stream order',
    earlier: STREAM_ORDER,
    failed: { ...STREAM_ORDER, ...PUSH },
    hasRetry: true,
  },
  {
    what: 'another setting under stream order',
    earlier: STREAM_ORDER,
    failed: { ...STREAM_ORDER, lease: '1min' },
    hasRetry: true,
  },
])('CDK3: a rollback of $what adds no setting', async ({ earlier, failed, hasRetry }) => {
  await using stack = stackAt(12);
  await stack.create(documentOf(earlier));
  if (hasRetry) await failOneMessage(stack);

  const { restored } = await rolledBack(stack, documentOf(earlier), documentOf(failed));

  expect(restored.groups).toEqual(documentOf(earlier).groups);
});

test('CDK3: a rollback keeps a target if it cannot protect the retries', async () => {
  await using stack = stackAt(12);
  await stack.create(documentOf());
  await failOneMessage(stack);
  await stack.update(documentOf(PUSH), documentOf());
  failRequests((_, { method }) => method === 'PATCH');

  expect(await stack.undoUpdate(documentOf(), documentOf(PUSH))).toBe('SUCCESS');

  expect(await stack.targets()).toEqual({ g: 'f' });
});
