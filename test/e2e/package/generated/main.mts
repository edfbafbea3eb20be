/** Does the job of generated-clients.full.test.ts with the types from openapi-typescript. */
import assert from 'node:assert/strict';
// biome-ignore lint/correctness/noUndeclaredDependencies: the test installs it beside its copy of this file.
import createClient from 'openapi-fetch';
import type { components, paths } from './api.d.ts';

type MessagePage = components['schemas']['MessagePage'];

const client = createClient<paths>({ baseUrl: process.argv[2] });
client.use({
  async onResponse({ response }) {
    if (!response.ok) throw new Error(await response.text());
  },
});
const stream = { path: { stream: 's' } };
const group = { path: { stream: 's', group: 'g' } };

/** The type of a read's response covers all of its formats. */
function pageOf({ data }: { readonly data?: unknown }): MessagePage {
  return data as MessagePage;
}

await client.POST('/v1/streams/{stream}/messages', {
  params: stream,
  body: { messages: [{ text: 'a' }, { text: 'b' }] },
});
await client.POST('/v1/streams/{stream}/messages', {
  params: stream,
  body: { messages: [{ json: { id: 1 }, delay_ms: 3_600_000 }] },
});

const page = pageOf(
  await client.POST('/v1/streams/{stream}/read', {
    params: stream,
    body: { consumer: 'audit', limit: 1 },
  }),
);
const following = pageOf(
  await client.GET('/v1/streams/{stream}/messages', {
    params: {
      ...stream,
      query: { consumer: 'audit', commit: page.cursor },
    },
  }),
);
assert.deepEqual([page.messages[0].text, following.messages[0].text], ['a', 'b']);

const { data: received } = await client.POST('/v1/streams/{stream}/groups/{group}/receive', {
  params: group,
  body: {},
});
assert.ok(received?.claim);
await client.POST('/v1/streams/{stream}/groups/{group}/ack', {
  params: group,
  body: { claim: received.claim },
});

await client.PATCH('/v1/streams/{stream}', { params: stream, body: { max_length: 5 } });
await client.PATCH('/v1/queues/{queue}', {
  params: { path: { queue: 'q' } },
  body: { max_length: 5 },
});
await client.PATCH('/v1/streams/{stream}/groups/{group}', {
  params: group,
  body: { max_in_flight: 5 },
});
await client.PATCH('/v1/streams/{stream}/groups/{group}/push', {
  params: { path: { stream: 'idle', group: 'g' } },
  body: { batch_size: 5 },
});
await client.PUT('/v1/queues/{queue}', { params: { path: { queue: 'governed' } }, body: {} });
