/** Programs import these paths and names directly. A release may add to them but never remove one. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { Consumer } from '../../lib/client/consumer.ts';
import { followMessages } from '../../lib/client/follow.ts';
import { Group } from '../../lib/client/group.ts';
import { loadPage } from '../../lib/client/page.ts';
import { RETRY_DEFAULTS } from '../../lib/client/retry.ts';
import { systemTimer as timer } from '../../lib/client/timer.ts';
import { createTransport } from '../../lib/client/transport.ts';
import { createApi } from '../support/api.ts';
import { fetchOf } from '../support/client/client-api.ts';

const RELEASED = {
  'claim.ts': 'Claim HeldClaim Settlement isLost',
  'client-error.ts': 'ClientError ErrorMembers badAnswer invalid',
  'connect.ts': 'Client ConnectOptions connect',
  'consumer.ts': 'ConsumeOptions Consumer ConsumerOptions ConsumerTools',
  'event-batch.ts': 'EventBatch decodeEventBatch',
  'event-parser.ts': 'EventParser ServerEvent',
  'filter.ts': 'Filter FilterOptions ReadPlace readRequest',
  'follow.ts': 'FollowOptions FollowTools followMessages',
  'group-request.ts': 'GroupPlace GroupRequest askGroup ignored parseText',
  'group-settings.ts':
    'Duration GroupDescription GroupSettings Terms parseDescription parseTerms writeSettings',
  'group.ts': 'Delivery Group GroupOptions ReceiveOptions',
  'keep-lease.ts': 'keepLease',
  'linked-abort.ts': 'LinkedAbort linkAbort',
  'live-events.ts': 'LiveEvent LiveTools liveEvents',
  'member.ts': 'Member MemberOptions leave',
  'message-lines.ts': 'HELD_PER_REQUEST_MAX encodeLine encodeLines lineCount',
  'message-object.ts': 'Members decodedAnswer membersOf placeOf recordOf stringOf textOf',
  'message.ts': 'JsonMembers Message',
  'nack.ts': 'Nack NackOptions Rejection rejectionOf writeRejection',
  'outgoing-delay.ts': 'OutgoingDelay WrittenDelay writeDelay',
  'outgoing-message.ts': 'OutgoingBody OutgoingMessage OutgoingProperties encodeMessage',
  'page.ts': 'Gap Page PageQuery integer loadPage parseGap startQuery',
  'problem.ts': 'FailedAnswer answerError eventError',
  'publish-batch.ts':
    'BatchEntry EncodedBatch Held PublishAnswer Published batchCount culprit encodeBatch entryBytes knownByIds outcomes parsePublishAnswer',
  'publish-buffer.ts': 'PublishBuffer PublishEntry',
  'publish-delivery.ts': 'Delivery DeliveryTarget DeliveryTools deliverBatch',
  'publisher.ts': 'Publisher PublisherOptions',
  'publishing-sequence.ts': 'PublishingSequence',
  'read.ts':
    'LoadPage ReadCursor ReadOptions StartOptions firstQuery pageQuery readMessages readPages startOf',
  'reading.ts': 'Reading reading',
  'receive.ts': 'ReceiveRequest drawName receive',
  'received.ts': 'DeliveredMessage Received decodeReceived',
  'retry.ts':
    'RETRY_DEFAULTS RetryEvent RetryPolicy Retrying backoffMs lasting pauseBeforeRetry retried',
  'super-stream.ts': 'PartitionOfKey PartitionPublished SuperStream SuperStreamPublishOptions',
  'timer.ts': 'Patience Timer systemTimer wait within',
  'transport.ts':
    'ClientHeaders ClientRequest OpenAnswer Transport TransportOptions WholeAnswer createTransport streamPath superStreamPath',
  'work.ts': 'Handler HandlerOptions workOff',
};

test.for(Object.entries(RELEASED))('%s keeps its released values and types', ([file, names]) => {
  const source = readFileSync(new URL(`../../lib/client/${file}`, import.meta.url), 'utf8');
  const exported = [...source.matchAll(/^export (?:async )?\w+\*? (?:\{ )?(\w+)/gm)].map(
    ([, name]) => name,
  );

  expect(exported).toEqual(expect.arrayContaining(names.split(' ')));
});

const OPTIONS = { stream: 's', name: 'g' };

const LOOPS = {
  async Group(tools, seen, signal) {
    await new Group(tools, OPTIONS).work(({ offset }) => seen.push(offset), {
      signal,
    });
  },
  async Consumer(tools, seen, signal) {
    for await (const page of new Consumer(tools, OPTIONS).pages({ signal })) {
      for (const { offset } of page.messages) seen.push(offset);
    }
  },
  async followMessages(tools, seen, signal) {
    for await (const { offset } of followMessages(tools, { stream: 's', signal }))
      seen.push(offset);
  },
};

test.for(Object.keys(LOOPS))('%s works with only the released dependencies', async (loop) => {
  const api = createApi();
  onTestFinished(() => api.close());
  const server = { url: 'http://127.0.0.1:4600', fetch: fetchOf(api) };
  await api.call('PUT /v1/streams/s');
  await connect(server).group(OPTIONS).declare();
  const { exchange, open } = createTransport({
    ...server,
    headers: () => ({}),
    timeoutMs: 30_000,
    timer,
  });
  const transport = { exchange, open };
  const retrying = { policy: RETRY_DEFAULTS, timer, random: () => 0.5 };
  const load = (query, signal) => loadPage(transport, query, signal);
  const abort = new AbortController();
  const seen = [];

  const running = LOOPS[loop](
    { transport, retrying, timer, load, signal: new AbortController().signal },
    seen,
    abort.signal,
  );
  for (const expected of [[0], [0, 1]]) {
    await server.fetch(`${server.url}/v1/streams/s/messages`, {
      method: 'POST',
      body: Buffer.from('a'),
    });
    await Promise.race([running, expect.poll(() => seen, { timeout: 10_000 }).toEqual(expected)]);
  }
  abort.abort();
  await running;

  expect(seen).toEqual([0, 1]);
});
