/** Options in a place where they have no effect. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { readSource } from '../../tidy/source-files.ts';

const JSON_TYPE = 'application/json';
const DELAYED = '{"json": {"a": 3}, "delay_ms": 60000}';

async function publish(api, headers, { body = 'a', query = '' } = {}) {
  return (
    await api.call(`POST /v1/streams/s/messages?create=true${query}`, { body, headers })
  ).json();
}

test.for([
  ['Varve-Delay', '?delay='],
  ['Varve-Dealy', '?delay='],
  ['Varve-Delay-Seconds', '?delay='],
  ['Varve-Deliver-At', '?deliver_at='],
  ['Varve-Expected-Offset', '?expected_offset='],
  ['Varve-Idempotence-Key', '?idempotency_key='],
  ['X-Varve-Delay', '?delay='],
  ['X-Varve-Idempotency-Key', '?idempotency_key='],
  ['X-Varve-Header-Key', 'with Varve-Header-'],
  ['Varve-Reply-To', 'properties.reply_to'],
  ['Varve-Correlation-Id', 'properties.correlation_id'],
  ['Varve-Ttl', 'properties.expiration'],
  ['Varve-Priority', 'properties.priority'],
  ['Varve-Tenant', 'Varve-Header-'],
])('IN23: a publish with %s is refused, and told of %s', async ([field, advice], { api }) => {
  expect(await publish(api, { [field]: '5' })).toMatchObject({
    status: 400,
    field,
    detail: expect.stringContaining(advice),
  });
  expect((await api.call('GET /v1/streams/s')).status).toBe(404);
});

test('IN31: under raw=true, no header of another system is refused', async ({ api }) => {
  const headers = { 'x-delay': '5', 'idempotency-key': 'k'.repeat(999), 'x-priority': '1' };

  expect(await publish(api, headers, { query: '&raw=true' })).toMatchObject({ stored: 1 });
});

test('IN23: the headers of a publish, and those that a relay passes on, get no warning', async ({
  api,
}) => {
  const pushed = readSource('lib/protocols/http/push/payloads.ts').text.match(
    /(?<=')varve-[\w-]+(?<!key)(?=')/g,
  );
  const names = [...pushed, 'varve-next', 'varve-header-a', 'varve-idempotency-key'];
  const headers = Object.fromEntries(names.map((name) => [name, '5']));

  expect(await publish(api, headers)).not.toHaveProperty('warnings');
  expect(await publish(api, headers)).toMatchObject({ stored: 0, duplicates: 1 });
});

test.for(['x-stream-offset', 'Varve-Offset', 'Varve-From'])(
  'IN23: a read with %s is told of from',
  async (field, { api }) => {
    await publish(api, {});
    const page = await api.call('GET /v1/streams/s/messages', { headers: { [field]: 'next' } });

    expect(page.json()).toMatchObject({
      status: 400,
      field,
      detail: expect.stringContaining('?from='),
    });
  },
);

test.for([
  [DELAYED, JSON_TYPE, 'delay_ms'],
  [DELAYED, 'application/x-ndjson', 'delay_ms'],
  [DELAYED, 'application/x-www-form-urlencoded', 'delay_ms'],
  ['{ "delay": "5s", "text": "a", "idempotencyKey": "1"}', JSON_TYPE, 'delay'],
  ['{"base64": "", "deliverAt": 1}', JSON_TYPE, 'deliverAt'],
  ['{"key": "a", "json": 1}', JSON_TYPE, 'key'],
])('IN24: %s as %s is refused', async ([body, type, field], { api }) => {
  const problem = await publish(api, { 'content-type': type }, { body });

  expect(problem).toMatchObject({ status: 400, field, detail: expect.stringMatching(/raw=true/) });
  expect((await api.call('GET /v1/streams/s')).status).toBe(404);
});

test.for([
  [`{"json": 1}\n${DELAYED}`, 'application/x-ndjson', 'line 2'],
  [`[{"json": 1, "delay": null}, ${DELAYED}]`, JSON_TYPE, 'messages[1]'],
])('IN24: the refusal of %j as %s names %s', async ([body, type, place], { api }) => {
  const { detail } = await publish(api, { 'content-type': type }, { body });

  expect(detail).toContain(`${place}: delay_ms has no effect`);
});

test.for([
  [DELAYED, '&raw=true'],
  [`{"messages": [{"json": ${DELAYED}}]}`],
  ['{"text": "late", "delay": 5, "flight": "LH1"}'],
  ['{"key": "a", "delay": 5}'],
  ['{"key": "greeting", "text": "json"}'],
  ['{"text": "a", "delay_ms": null}'],
  ['{"text": "a", "delay', '', 'text/plain'],
])('IN24: %s gets no warning', async ([body, query, type = JSON_TYPE], { api }) => {
  const { stored, warnings } = await publish(api, { 'content-type': type }, { body, query });

  expect({ stored, warnings }).toEqual({ stored: 1 });
});

test.for([
  ['streams/s/messages?create=true', 'messages[0].delay; use delay_ms'],
  ['streams', 'To create one, PUT /v1/streams/{stream}'],
  ['streams/s', 'To publish, POST /v1/streams/{stream}/messages'],
  ['queues/q', 'To publish, POST /v1/queues/{queue}/messages'],
])('the error of a POST to %s says: %s', async ([path, advice], { api }) => {
  const body = { messages: [{ text: 'a', delay: '5s' }] };

  expect((await api.call(`POST /v1/${path}`, { body })).text).toContain(advice);
});
