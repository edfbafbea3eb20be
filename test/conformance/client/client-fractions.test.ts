/** Durations and times with a fraction of a millisecond, as jitter produces them. */
import { expect } from 'vitest';
import { millisecondsOf } from '../../../lib/client/shared/duration.ts';
import { apiFields } from '../../../lib/client/shared/options.ts';
import { Nack } from '../../../lib/client/work/nack.ts';
import { GROUP_FIELDS } from '../../../lib/core/groups/parse-group.ts';
import { STREAM_FIELDS } from '../../../lib/core/log/settings.ts';
import { PUSH_FIELDS } from '../../../lib/core/push/parse-target.ts';
import { QUEUE_FIELDS } from '../../../lib/core/queues/queue-settings.ts';
import { SCHEDULE_FIELDS } from '../../../lib/core/schedules/parse-schedule.ts';
import { pushEvent } from '../../../lib/testing/testing.ts';
import { START_MS } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { all, clientOf } from '../../support/client/client-api.ts';

const test = inProcess('its hand on the clock');

async function withOneMessage(api, kind) {
  const source = clientOf(api)[kind]('s');
  const receiver = kind === 'queue' ? source : source.group('g');
  if (kind === 'stream') await source.declare();
  await receiver.declare({ maxAttempts: 1 });
  await source.publish({ text: 'a' });
  return receiver;
}

test.for([
  ['queue', 60_000.37],
  ['stream', 60_000.37],
  ['queue', '60.0004s'],
  ['queue', 'PT1M0.0004S'],
])(
  'LR29: a nack in a %s waits for all of %j, and uses no attempt',
  async ([kind, delay], { api }) => {
    const receiver = await withOneMessage(api, kind);
    const claim = await receiver.receive({ lease: 5_000.5, waitSeconds: 0.25 });
    expect(await claim.extend(9_000.5)).toBe(true);
    await claim.fail(claim.messages, { delay });

    await api.clock.advance(60_000);
    expect(await receiver.receive()).toBeUndefined();
    await api.clock.advance(1);
    expect((await receiver.receive()).messages).toMatchObject([{ attempt: 1 }]);
  },
);

test('LR29: a negative fraction is still a failure', async ({ api }) => {
  const group = await withOneMessage(api, 'stream');
  const claim = await group.receive();
  await claim.fail(claim.messages, { delay: -0.5 });
  expect(await group.describe()).toMatchObject({ dead: 1 });
});

test('LR29: a pushed handler reports each delay, without a warning', async ({ api }) => {
  const warnings = [];
  const queue = clientOf(api, { onWarning: (text) => warnings.push(text) }).queue('q');
  const handler = queue.handler((message) => {
    throw new Nack('later', { delay: message.json() - 0.63 });
  });
  const delays = Array.from({ length: 20 }, (_, at) => 60_000 + at);
  const messages = delays.map((json) => ({ json }));
  const { batchItemFailures } = await handler(pushEvent(messages, { queue }));
  expect(batchItemFailures.map(({ delay }) => delay)).toEqual(delays);
  expect(warnings).toEqual([]);
});

test('LR29: publishes, schedules, selections and reads round up', async ({ api }) => {
  const varve = clientOf(api);
  const stream = varve.stream('s');
  const at = START_MS + 5_000.1;
  const due = START_MS + 5_001;
  await stream.declare();
  for (const timing of [{ delay: 5_000.1 }, { delayMs: 5_000.1 }, { deliverAt: at }])
    expect((await stream.publish({ text: 'a', ...timing })).held).toMatchObject([{ due }]);
  for (const timing of [{ delay: 5_000.1 }, { at }]) {
    const { next } = await stream.schedule('once').set({ message: { text: 'a' }, ...timing });
    expect(next).toEqual([due]);
  }
  const accepted = { acceptedFrom: START_MS - 0.5, acceptedUntil: START_MS + 0.5 };
  const selected = varve.delayed.list({ dueFrom: at, dueUntil: at + 1, ...accepted });
  expect(await all(selected)).toHaveLength(3);

  await stream.publish({ text: 'b', properties: { timestamp: 1.5 } });
  const [read] = await all(stream.read({ until: START_MS + 0.1 }));
  expect(read.properties).toEqual({ timestamp: 2 });
});

function durationsOf(table, ms) {
  const entries = Object.entries(table).flatMap(([name, { type }]) => {
    if (type.shape.kind === 'object') return [[name, durationsOf(type.shape.table, ms)]];
    return type.shape.kind === 'duration' ? [[name, ms]] : [];
  });
  return Object.fromEntries(entries);
}

test('LR29: every duration among the settings is rounded up, and no other number', () => {
  for (const table of [STREAM_FIELDS, QUEUE_FIELDS, GROUP_FIELDS, PUSH_FIELDS, SCHEDULE_FIELDS])
    expect(apiFields(durationsOf(table, 1_000.1))).toEqual(durationsOf(table, 1_001));
  expect(apiFields({ definition: { 'max-age': 0.5 } })).toEqual({ definition: { 'max-age': 1 } });
  const others = { max_length: 1.5, backoff: { factor: 1.5 }, filter: { delay: 1.5 } };
  expect(apiFields(others)).toEqual(others);
  expect(['1.1s', '4.03s', '1.1h'].map(millisecondsOf)).toEqual([1_100, 4_030, 3_960_000]);
});
