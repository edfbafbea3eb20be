/** The latency and price of single events on one stream, each with a key and an idempotency key. */

import { backoffMs, RETRY_DEFAULTS } from '../../../lib/client/transport/retry.ts';
import type { AutoExpress } from '../../../lib/core/log/auto-express-setting.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { DIGEST } from '../../support/batches.ts';
import { type Arrivals, sendAtRandom } from './arrivals.ts';
import { percentiles } from './push-rows.ts';
import { perMillion, spent } from './single-rows.ts';
import { createStage, type Stage } from './stage.ts';

interface Load extends Arrivals {
  readonly autoExpress: AutoExpress;
}

const LOADS = [
  { rate: 1, seconds: 3_600, autoExpress: 'all' },
  { rate: 10, seconds: 300, autoExpress: 'all' },
  { rate: 100, seconds: 30, autoExpress: 'all' },
  { rate: 300, seconds: 20, autoExpress: 'all' },
  { rate: 10, seconds: 300, autoExpress: true },
] as const;
const BODY_BYTES = 256;
const LAST_FLUSH_MS = 180_000;

const BURST = { rate: 2_500, seconds: 2 };
const LAMBDA_QUOTA_DEFAULT = 1_000;
/** Of a 503. */
const RETRY_AFTER_MS = 1_000;

export const EVENT_ROWS = Object.fromEntries([
  ...LOADS.map((load) => [
    `single events: ${load.rate} a second with auto_express ${load.autoExpress}`,
    ({ seed }) => priceEvents({ ...load, seed }),
  ]),
  ['a burst of 5 000 single events', ({ seed }) => priceBurst(seed)],
]);

/** Above an idle stage. Includes the start on S3 and the flushes, but no readers, packing or storage. */
export async function priceEvents(load: Load) {
  const idle = createStage(load.seed, load);
  const busy = createStage(load.seed, load);
  await idle.run(publishEvents(idle, { ...load, rate: 0 }));
  const times = await busy.run(publishEvents(busy, load));
  const stored = times.filter(Boolean);
  return {
    '$/million': perMillion(spent(busy) - spent(idle), stored),
    ...percentiles('ack', stored),
    'write units each': (busy.totals.write - idle.totals.write) / stored.length,
    'PUTs each': busy.objects.calls.put / stored.length,
    failed: times.length - stored.length,
  };
}

async function publishEvents(stage: Stage, arrivals: Arrivals) {
  await declareStream(stage.fastApi, 'events', {});
  const times = await sendAtRandom(stage, arrivals, (index, random) => {
    const request = eventRequest(index, random);
    return stage.request((api) => publishMessages(api, request));
  });
  await stage.sleep(LAST_FLUSH_MS);
  stage.figures();
  return times;
}

function eventRequest(index: number, random: () => number) {
  const event = {
    body: Uint8Array.from({ length: BODY_BYTES }, () => 256 * random()),
    contentType: 'application/octet-stream',
    key: Buffer.from(`k${Math.floor(100_000 * random())}`),
  };
  const idempotency = {
    kind: 'messages',
    keys: [{ index: 0, key: `event/${index}`, digest: DIGEST }],
  };
  return { stream: 'events', batch: encodeBatch([event], true), idempotency };
}

/** Each producer retries as the client does. A failed request is billed, unless Lambda has throttled it. */
async function priceBurst(seed: number) {
  const stage = createStage(seed);
  const now = stage.clock.elapsedMs;
  stage.account.quota = LAMBDA_QUOTA_DEFAULT;
  const billedMs: number[] = [];
  const publish = async (index: number, random: () => number) => {
    const request = eventRequest(index, random);
    const beganMs = now();
    for (let attempt = 1; attempt <= RETRY_DEFAULTS.attempts; attempt++) {
      const sentMs = now();
      const isStored = await stage.request((api) => publishMessages(api, request));
      const isThrottled = now() === sentMs;
      if (!isThrottled) billedMs.push(now() - sentMs);
      if (isStored) return now() - beganMs;
      const pauseMs = backoffMs(attempt, RETRY_DEFAULTS, random);
      await stage.sleep(isThrottled ? pauseMs : Math.max(pauseMs, RETRY_AFTER_MS));
    }
    return undefined;
  };
  const times = await stage.run(
    declareStream(stage.fastApi, 'events', {}).then(() =>
      sendAtRandom(stage, { ...BURST, seed }, publish),
    ),
  );
  stage.figures();
  const stored = times.filter(Boolean);
  return {
    '$/million': (perMillion(spent(stage), billedMs) * billedMs.length) / stored.length,
    ...percentiles('ack', stored),
    'API instances': stage.account.peak.api,
    failed: times.length - stored.length,
  };
}
