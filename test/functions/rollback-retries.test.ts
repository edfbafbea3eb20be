/** A rollback of `varve/cdk` keeps retries from the retention of 0.9.0, while that version can use the table. */
import { expect, test, vi } from 'vitest';
import { nack, receive } from '../support/groups/group-steps.ts';
import { createStack, logged, rolledBack } from './fake-stack.ts';

const PUSH = { push: { function: 'f' } };
const STREAM_ORDER = { ordering: 'stream' };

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

async function failOneMessage({ api }) {
  await api.call('POST /v1/streams/s/messages', { body: { messages: [{ text: 'a' }] } });
  await nack(api, await receive(api));
}

test.for(
  [
    { change: 'a target', failed: PUSH },
    { change: 'stream order', failed: STREAM_ORDER },
  ].flatMap((one) => [
    { ...one, table: 'before its upgrade', layouts: [12], kept: { retain_retries: true } },
    { ...one, table: 'during its upgrade', layouts: [12, 13], kept: { retain_retries: true } },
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
  const send = fetch;
  vi.stubGlobal('fetch', async (url, init) =>
    init.method === 'PATCH' ? new Response('', { status: 500 }) : send(url, init),
  );

  expect(await stack.undoUpdate(documentOf(), documentOf(PUSH))).toBe('SUCCESS');

  expect(await stack.targets()).toEqual({ g: 'f' });
});
