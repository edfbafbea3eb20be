/** The order of a publish's checks: one request starts with every error, and they are fixed one by one. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import {
  createStream,
  nextOffset,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { declareSuper, superStreamPath } from '../../support/super-streams/super-stream-steps.ts';

test('P11: checks validity, token, epoch, publisher and expected offset in that order', async ({
  api,
}) => {
  await createStream(api);
  await api.call(`PUT ${STREAM}/fencing-token`, { body: { fencing_token: 'a' } });
  await publish(api, numbered(59));
  await publish(api, numbered(1), { publisher: 'p', publishing_id: 12, epoch: 3 });
  const violations = {
    fencing_token: 'b',
    publisher: 'p',
    epoch: 2,
    publishing_id: 12,
    expected_offset: 5,
  };
  const steps = [
    [[{ text: 'x', json: 1 }], {}, { status: 400, code: 'invalid_request' }],
    [numbered(1), {}, { status: 412, code: 'fenced' }],
    [numbered(1), { fencing_token: 'a' }, { status: 409, code: 'publisher_fenced' }],
    [numbered(1), { epoch: 3 }, { status: 200, stored: 0, duplicates: 1, start: 59 }],
    [numbered(1), { publishing_id: 13 }, { status: 412, code: 'offset_mismatch', next: 60 }],
    [numbered(1), { expected_offset: 60 }, { status: 200, stored: 1, start: 60 }],
  ] as const;

  let request: object = violations;
  for (const [messages, mended, expected] of steps) {
    expect(await nextOffset(api)).toBe(60);
    request = { ...request, ...mended };
    expect(told(await publish(api, messages, request))).toMatchObject(expected);
  }
  expect(await nextOffset(api)).toBe(61);
});

describe('a missing stream', () => {
  const json = { 'content-type': 'application/json' };

  test.for([
    ['an invalid message', 'POST', '/messages', '{"messages":[{}]}'],
    ['malformed JSON', 'POST', '/messages', '{'],
    ['an unknown parameter', 'POST', '/messages?x=1', '{"messages":[{"text":"a"}]}'],
    ['a duplicate parameter', 'POST', '/messages?raw=true&raw=true', '{}'],
    ['an oversized body', 'POST', '/messages', 'x'.repeat(4_194_305)],
    ['an invalid start position', 'GET', '/messages?from=nonsense', undefined],
    ['an unknown format', 'GET', '/messages?as=xml', undefined],
    ['a duplicate read parameter', 'GET', '/messages?from=1&from=1', undefined],
    ['an invalid trim', 'POST', '/trim', '{"before":-1}'],
    ['an invalid update', 'PATCH', '', '{"segment_max_bytes":"x"}'],
    ['an invalid fencing token', 'PUT', '/fencing-token', '{}'],
    ['an invalid group declaration', 'PUT', '/groups/g', '{"mode":1}'],
    ['an invalid receive', 'POST', '/groups/g/receive', '{"max":0}'],
  ] as const)('P11: is reported before %s', async ([, method, path, body], { api }) => {
    const line = `${method} ${STREAM}${path}`;
    const response = await api.call(line, body === undefined ? {} : { body, headers: json });

    expect(told(response)).toMatchObject({
      status: 404,
      code: 'stream_not_found',
      stream: 's',
      side_effects: 'none',
    });
  });
});

describe('a missing group', () => {
  test.for([
    ['PATCH', '', '{"mode":1}'],
    ['POST', '/receive', '{"max":0}'],
    ['POST', '/ack', '{}'],
    ['POST', '/nack', '{"claim":"x","delay":1,"terminal":true}'],
    ['POST', '/extend', '{"claim":1}'],
    ['POST', '/seek', '{"from":"nonsense"}'],
    ['POST', '/redrive', '{"offsets":[]}'],
    ['GET', '/deliveries?status=none', undefined],
    ['DELETE', '/members/amq.m', undefined],
  ] as const)(
    'P11: is reported before an invalid request: %s %s',
    async ([method, path, body], { api }) => {
      await createStream(api);
      const response = await api.call(`${method} ${STREAM}/groups/g${path}`, {
        ...(body !== undefined && { body }),
      });

      expect(told(response)).toMatchObject({
        status: 404,
        code: 'group_not_found',
        stream: 's',
        group: 'g',
        side_effects: 'none',
      });
      await declareSuper(api, 'o', { partitions: 2 });
      const ofPartitions = `${method} ${superStreamPath('o')}/groups/g${path}`;
      expect(
        told(await api.call(ofPartitions, { ...(body !== undefined && { body }) })),
      ).toMatchObject({
        status: 404,
        code: 'group_not_found',
        super_stream: 'o',
        group: 'g',
        side_effects: 'none',
      });
    },
  );
});
