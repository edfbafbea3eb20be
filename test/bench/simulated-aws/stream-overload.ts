/** One stream gets more single publishes than its item can take, and then a load below its ceiling. Nothing is retried. */
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { batchOf, DIGEST } from '../../support/batches.ts';
import { sendAtRandom } from './arrivals.ts';
import { createStage } from './stage.ts';

const OVERLOAD_SECONDS = 8;
const SECONDS = 40;
const LAMBDA_QUOTA_DEFAULT = 1_000;

export async function measureStreamOverload({ seed, rate, peak, hasIdempotencyKeys = false }) {
  const stage = createStage(seed);
  stage.account.quota = LAMBDA_QUOTA_DEFAULT;
  const request = { stream: 's', batch: batchOf('event'), create: true };
  await publishMessages(stage.setUp, request);
  const refusedMs: number[] = [];
  let sent = 0;
  async function publish() {
    const idempotency = {
      kind: 'messages',
      keys: [{ index: 0, key: `${sent++}`, digest: DIGEST }],
    };
    const sentMs = stage.clock.elapsedMs();
    const ms = await stage.request((api) =>
      publishMessages(api, { ...request, ...(hasIdempotencyKeys && { idempotency }) }),
    );
    if (ms === undefined) refusedMs.push(sentMs);
  }
  const loads = [
    { seed, rate, seconds: SECONDS },
    { seed: seed + 500, rate: peak - rate, seconds: OVERLOAD_SECONDS },
  ];
  await stage.run(Promise.all(loads.map((load) => sendAtRandom(stage, load, publish))));
  stage.figures();
  const stored = (await stage.setUp.log.tail('s')).next - 1;
  return {
    refused: refusedMs.length,
    'refused in the last 10 s': refusedMs.filter((ms) => ms > 1_000 * (SECONDS - 10)).length,
    'seconds of refusals afterwards': Math.max(
      0,
      Math.max(...refusedMs) / 1_000 - OVERLOAD_SECONDS,
    ),
    'lost or doubled': Math.abs(sent - refusedMs.length - stored),
  };
}
