/** `Temporal` values, and the zone suffix of RFC 9557, wherever the client takes a time or a duration. */
import { expect } from 'vitest';
import { Nack } from '../../../lib/client/work/nack.ts';
import { START_MS } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { all, clientOf } from '../../support/client/client-api.ts';

const test = inProcess('its hand on the clock');

const DUE_MS = START_MS + 5_400_000;
const INSTANT = Temporal.Instant.fromEpochMilliseconds(DUE_MS);
const ZONED = INSTANT.toZonedDateTimeISO('Europe/Berlin');
const MINUTES_90 = Temporal.Duration.from({ minutes: 90 });

test.for([
  ['an Instant', INSTANT],
  ['an Instant with a fraction', INSTANT.subtract({ nanoseconds: 1 })],
  ['a ZonedDateTime', ZONED],
  ['another calendar', ZONED.withCalendar('hebrew')],
  ['text with a zone suffix', '2026-11-29T12:30:00+01:00[Europe/Berlin]'],
] as const)('LR66: every time takes %s', async ([, time], { api }) => {
  const client = clientOf(api);
  const stream = client.stream('s');
  await stream.declare();

  const { held } = await stream.publish({ text: 'delayed', deliverAt: time });
  expect(held).toMatchObject([{ due: DUE_MS }]);
  expect(await client.delayed.count({ stream: 's', dueFrom: time })).toBe(1);
  const schedule = client.schedule('once');
  const declaration = { stream: 's', message: { text: 'scheduled' }, at: time };
  expect(await schedule.set(declaration)).toMatchObject({ at: DUE_MS });

  await stream.publish({ text: 'before' });
  await api.clock.advance(DUE_MS - START_MS);
  await stream.publish({ text: 'then' });
  const texts = async (range: object) => (await all(stream.read(range))).map((one) => one.text());
  expect([await texts({ until: time }), await texts({ from: time })]).toEqual([
    ['before'],
    ['then'],
  ]);
});

test('LR66: every duration takes a Duration', async ({ api }) => {
  const queue = clientOf(api).queue('q');
  await queue.declare({ messageTtl: Temporal.Duration.from('P2D'), backoff: { base: MINUTES_90 } });

  const { held } = await queue.publish({ text: 'later', delay: MINUTES_90 });
  expect(held).toMatchObject([{ due: DUE_MS }]);
  expect(await queue.publish({ text: 'now', delay: MINUTES_90.negated() })).toMatchObject({
    stored: 1,
  });
  let attempts = 0;
  const fail = () => {
    attempts++;
    throw new Nack('later', { delay: Temporal.Duration.from('PT3H') });
  };
  const options = { lease: Temporal.Duration.from('PT1M'), timeout: MINUTES_90 };
  await queue.work(fail, { ...options, stopWhenIdle: Temporal.Duration.from('PT0S') });
  await api.clock.advance(2 * 3_600_000);
  await queue.work(fail, { stopWhenIdle: true });
  expect(attempts).toBe(1);
});

test('IN78: the API takes a zone suffix after an offset, and not in place of one', async ({
  api,
}) => {
  const publish = async (deliverAt: string) => {
    const body = { messages: [{ text: 'a', deliver_at: deliverAt }] };
    return (await api.call('POST /v1/streams/s/messages?create=true', { body })).json();
  };

  expect(await publish(ZONED.toString({ calendarName: 'always' }))).toMatchObject({
    held: [{ due: DUE_MS }],
  });
  expect(await publish('2026-11-29T12:30:00[Europe/Berlin]')).toMatchObject({ status: 400 });
});
