import { expect, test } from 'vitest';
import { decodeEvent, decodeRaw } from '../../lib/client/push/pushed-call.ts';
import { encodePayload } from '../../lib/protocols/http/push/payloads.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { all, clientOf, take } from '../support/client/client-api.ts';
import { STORES } from '../support/groups/group-test.ts';
import { HOOK, pushing } from '../support/push/pushing.ts';

const SOURCE = { path: () => '' };
const described = ({ messages, group }) => ({ sourceId: [...messages.keys()][0].sourceId, group });

/** The call as a handler decodes it, in each format. */
function decodings(call) {
  return ['sqs', 'batch', 'raw'].map((format) => {
    const sent = { ...call, target: { ...call.target, format } };
    const { body, headers } = encodePayload(sent, { region: 'eu-west-1', nowMs: 0 });
    return described(
      format === 'raw'
        ? decodeRaw({ id: 'g-0-0', headers: new Headers(headers), body }, SOURCE)
        : decodeEvent(JSON.parse(Buffer.from(body)), SOURCE),
    );
  });
}

test.for(STORES)('O22: a stream has one source id on every path, on %s', async (store) => {
  const rig = pushing({ store });
  const stream = clientOf(rig.api).stream('s');
  await stream.declare();
  for (const name of ['pulled', 'größe/1']) await stream.group(name).declare();
  const follower = stream.follow();
  await stream.publish({ text: 'paged' });
  const followed = await take(follower, 1);
  await stream.group('größe/1').push.set(HOOK);
  await rig.pass(2_000);
  const live = take(follower, 1);
  await stream.publish({ text: 'live' });
  followed.push(...(await live));
  await follower.return();
  const [page] = await all(stream.consume({ name: 'c', stopWhenIdle: true }));
  const { messages } = await stream.group('pulled').receive({ max: 2 });

  const { sourceId } = page;
  expect(sourceId).toEqual(expect.any(String));
  for (const one of [...followed, ...page.messages, ...messages, ...(await all(stream.read()))])
    expect(one.sourceId).toBe(sourceId);
  expect(await rig.request('GET /v1/streams/s/messages')).toMatchObject({ source_id: sourceId });
  expect(decodings(rig.calls[0])).toEqual(Array(3).fill({ sourceId, group: 'größe/1' }));

  await stream.delete();
  await stream.publish({ text: 'again' }, { create: true });
  expect((await all(stream.read()))[0].sourceId).not.toBe(sourceId);
});

test('O22: each partition has its own, and a queue has one too', async () => {
  const rig = pushing({});
  const client = clientOf(rig.api);
  const clicks = client.superStream('clicks', 2);
  await clicks.declare({ partitions: 2 });
  await clicks.group('g').declare();
  await clicks.publish([...'abcdef'].map((key) => ({ key, text: key })));
  const sources = new Set();
  for (const _ of [0, 1]) {
    const claim = await clicks.group('g').receive({ member: 'm', max: 10 });
    for (const { key, partition, sourceId } of claim.messages) {
      expect((await all(clicks.read({ key })))[0].sourceId).toBe(sourceId);
      expect((await all(client.stream(`clicks-${partition}`).read()))[0].sourceId).toBe(sourceId);
      sources.add(sourceId);
    }
    await claim.ack();
  }
  expect(sources.size).toBe(2);

  const queue = client.queue('q');
  await queue.declare();
  await queue.publish([{ text: 'a' }, { text: 'b' }]);
  const [{ sourceId }] = await queue.get();
  expect(sourceId).toEqual(expect.any(String));
  expect((await queue.receive({ max: 1 })).messages[0].sourceId).toBe(sourceId);
  await queue.push.set(HOOK);
  await rig.pass(2_000);
  expect(decodings(rig.calls[0])).toEqual(Array(3).fill({ sourceId, group: undefined }));
});

test('O22 DV2: pushEvent supplies a source id and a group', () => {
  const of = (options) => described(decodeEvent(pushEvent({ text: '' }, options), SOURCE));

  expect(of({ group: 'g', sourceId: 'restored' })).toEqual({ sourceId: 'restored', group: 'g' });
  expect(of({ stream: 'a' })).toEqual(of({ stream: 'a' }));
  expect(of({ stream: 'a' }).sourceId).not.toBe(of({ stream: 'b' }).sourceId);
});

test('O22 LR14: the source id of a spread message is no unknown option', async () => {
  const warnings = [];
  const stream = clientOf(pushing({}).api, { onWarning: (one) => warnings.push(one) }).stream('s');
  await stream.publish({ text: 'a' }, { create: true });
  const [{ offset: _offset, timestamp: _timestamp, ...rest }] = await all(stream.read());
  await stream.publish(rest);

  expect(warnings).toEqual([]);
});
