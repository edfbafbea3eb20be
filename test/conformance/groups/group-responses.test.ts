/** Group responses that need several requests to set up, checked against the OpenAPI document. */
import { expect } from 'vitest';
import { CLAIMS_MAX } from '../../../lib/core/groups/group-state.ts';
import type { Ingress } from '../../../lib/protocols/http/shared/request.ts';
import { type Answer, createApi, type LocalApi, readAnswer } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import {
  declareGroup,
  GROUP,
  occupy,
  publishMany,
  receivedIn,
} from '../../support/groups/group-steps.ts';
import { describeAnswer } from '../../support/http/described-answer.ts';
import { createFetchApp } from '../../support/http/fetch-app.ts';
import { settle } from '../../support/manual-clock.ts';
import { createStream, publish } from '../../support/publish/publish-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

const test = inProcess('nothing between it and the API');
const LINE = `POST ${GROUP}/receive`;

test('S2: the 429 at the claim limit matches the OpenAPI document', async ({ api }) => {
  await createStream(api);
  await publishMany(api, CLAIMS_MAX + 1);
  await declareGroup(api, { ordering: 'key' });
  await occupy(api, { claims: CLAIMS_MAX });
  const response = await api.call(LINE, { body: { max: 1 } });

  expect([response.status, ...describeAnswer(LINE, response).faults]).toEqual([429]);
});

test('LR4: the 406 for a message that fits no response matches the OpenAPI document', async ({
  api,
}) => {
  await createStream(api);
  await publishEach(api, 70);
  await declareGroup(api);
  const response = await callThroughIngress(api, { responseBytesMax: 10 });

  expect([response.status, ...describeAnswer(LINE, response).faults]).toEqual([406]);
});

test("LR4: a receive fits a buffering proxy's response limit, using base64 if necessary", async ({
  api,
}) => {
  await createStream(api);
  await publish(api, [{ text: '\u0001'.repeat(600) }, { text: 'plain' }]);
  await publish(api, [{ text: 'x'.repeat(1_000_000) }, { text: 'y' }]);
  await declareGroup(api);
  const response = await callThroughIngress(api, { responseBytesMax: 2_500 });

  expect(response.bytes.length).toBeLessThan(2_500);
  expect(receivedIn(response).messages).toEqual([
    {
      offset: 0,
      timestamp: expect.any(Number),
      base64: btoa('\u0001'.repeat(600)),
      content_type: TEXT,
    },
    { offset: 1, timestamp: expect.any(Number), base64: btoa('plain'), content_type: TEXT },
  ]);
  const second = await callThroughIngress(api, { responseBytesMax: 2_000_000 });
  expect(receivedIn(second).messages.map(({ offset }) => offset)).toEqual([2]);
});

test("LR1: a receive's wait is capped behind a function", async ({ api }) => {
  await createStream(api);
  await declareGroup(api);
  let hasResponded = false;
  const waiting = callThroughIngress(api, { waitMsMax: 5_000 }, { wait: 20 }).finally(() => {
    hasResponded = true;
  });
  await settle();
  await api.clock.advance(4_999);
  expect(hasResponded).toBe(false);
  await api.clock.advance(1);
  expect(receivedIn(await waiting)).toMatchObject({ messages: [], poll_after_ms: 0 });
});

test('LR5: shutdown ends waiting receives with an empty response', async ({ api }) => {
  await createStream(api);
  await declareGroup(api);
  const waiting = api.call(LINE, { body: { wait: 20 } });
  await settle();
  const closing = api.close();
  expect(receivedIn(await waiting)).toMatchObject({ messages: [] });
  await closing;
});

test('LR5: a receive that a stop or its caller ends is no error in the log', async () => {
  const api = createApi();
  await createStream(api);
  await declareGroup(api);
  const aborted = await api.call(LINE, { body: {}, signal: AbortSignal.abort() });
  const closing = api.close();
  const refused = await api.call(LINE, { body: { wait: 20 } });
  await closing;

  for (const response of [aborted, refused])
    expect(response.json()).toMatchObject({ status: 503, retryable: true });
  expect(api.errors).toEqual([]);
});

test('LR5: a receive that is aborted before it runs claims nothing', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 3);
  await declareGroup(api);
  const response = await api.call(LINE, { body: {}, signal: AbortSignal.abort() });

  expect(response.json()).toMatchObject({ code: 'unavailable', side_effects: 'none' });
  expect(receivedIn(await api.call(LINE, { body: {} })).messages).toHaveLength(3);
});

test('LR5: a receive that is aborted while waiting claims nothing', async ({ api }) => {
  await createStream(api);
  await declareGroup(api);
  const client = new AbortController();
  const waiting = api.call(LINE, { body: { member: 'gone', wait: 20 }, signal: client.signal });
  await settle();
  client.abort();
  await publishEach(api, 3);
  expect(receivedIn(await waiting)).toMatchObject({ messages: [] });
  expect(receivedIn(await api.call(LINE)).messages).toHaveLength(3);
  expect(api.clock.waiting()).toBe(0);
});

const TEXT = 'text/plain; charset=utf-8';

async function callThroughIngress(
  api: LocalApi,
  limits: Partial<Ingress>,
  body = {},
): Promise<Answer> {
  const front = { authenticated: true, waitMsMax: 0, followMsMax: 0, ...limits };
  const request = new Request(`http://127.0.0.1${GROUP}/receive`, {
    method: 'POST',
    body: new TextEncoder().encode(JSON.stringify(body)),
  });
  return await readAnswer(await createFetchApp(api.http).fetch(request, undefined, front));
}
