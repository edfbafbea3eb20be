/** The fixture that the examples in the OpenAPI document assume. The costly parts exist only for routes that use them. */
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { holdExample } from '../delayed-steps.ts';
import { createApiOn, storeFor } from '../faulty-api.ts';
import { claimExample } from '../groups/group-steps.ts';
import { claimSuperExample } from '../groups/super-group-steps.ts';
import { claimQueueExample } from '../queues/queue-requests.ts';

export async function createExampleApi(route, options = {}) {
  const api = createApiOn((log) => log, { ...options, ...storeFor(route.path) });
  const needs = (part) =>
    route.path.includes(part) || /overview|definitions|metrics/.test(route.path);
  const messages = '/v1/streams/orders/messages?create=true&publisher=press-1&publishing_id=1';
  await api.call(`POST ${messages}`, { body: 'a message' });
  await api.call('PUT /v1/streams/orders/consumers/audit', { body: { next: 0 } });
  await api.call('PUT /v1/exchanges/quakes', { body: { type: 'topic' } });
  if (route.operation.id === 'publishToExchange')
    await api.call('POST /v1/exchanges/quakes/bindings', {
      body: { destination_type: 'stream', destination: 'orders', routing_key: '#' },
    });
  if (needs('super-streams')) {
    await api.call('PUT /v1/super-streams/clicks', { body: { partitions: 3 } });
    await api.call(
      'POST /v1/super-streams/clicks/messages?key=a&publisher=press-1&publishing_id=1',
      {
        body: 'a message',
      },
    );
    await api.call('POST /v1/super-streams/clicks/messages?key=brave', { body: 'a message' });
  }
  if (route.path.includes('policies/'))
    await api.call(`PUT ${route.path.replace(':policy', 'limits')}`, {
      body: { pattern: '^logs', definition: {} },
    });
  if (route.path.includes('schedules')) {
    await api.call('PUT /v1/queues/jobs');
    await api.call('PUT /v1/schedules/nightly', {
      body: { queue: 'jobs', every: '1D', message: { text: 'a' } },
    });
  }
  if (needs('delayed')) await holdExample(api, 'orders');
  const who = { group: 'workers', member: 'ada' };
  if (route.path.includes(':super_stream')) {
    await claimSuperExample(api, { superStream: 'clicks', ...who });
  } else if (needs('groups')) await claimExample(api, { stream: 'orders', ...who });
  if (route.path.includes('queues')) await claimQueueExample(api);
  if (route.path.endsWith('/push'))
    await api.call(`PUT ${examplePath(route.path)}`, {
      body: { url: 'https://shop.example/hook' },
    });
  return api;
}
