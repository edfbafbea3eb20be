/** Tracks sample purchases with Segment's SDK: node track.ts EVENTS. Another run repeats the same events. */
import process from 'node:process';
import { Analytics } from '@segment/analytics-node';

const USERS = 2_000;
const BATCH = 500;

const analytics = new Analytics({
  writeKey: 'unused',
  host: process.env['VARVE_URL'] ?? 'http://127.0.0.1:4600',
  path: '/v1/super-streams/events/messages?messages_field=batch&key_field=userId',
  flushAt: BATCH,
  httpClient: (url, request) =>
    fetch(url, {
      ...request,
      headers: { ...request.headers, Authorization: `Bearer ${process.env['PRODUCER_TOKEN']}` },
    }),
});
analytics.on('error', ({ reason }) => {
  console.error(`an event was not stored: ${reason}`);
  process.exit(1);
});

const count = Number(process.argv[2]);
for (let number = 1; number <= count; number++) {
  analytics.track({
    messageId: `purchase-${number}`,
    userId: `user-${number % USERS}`,
    event: 'Purchased',
    properties: { cents: 100 + (number % 900) },
  });
  // The SDK has no backpressure, and would otherwise send all of its batches at once.
  if (number % BATCH === 0) await analytics.flush({ timeout: 60_000 });
}
await analytics.closeAndFlush();
