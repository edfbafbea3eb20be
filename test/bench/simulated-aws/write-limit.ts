/**
 * S3's limit on the writes to one partitioned prefix, of which a new bucket has one. Each key of a bulk deletion counts.
 * Puts and deletions go through the real adapter, so they have its retries.
 */
import { createAwsCalls } from '../../../lib/stores/aws/sdk/aws-call.ts';
import { createAwsMetrics } from '../../../lib/stores/aws/sdk/aws-metrics.ts';
import { createS3Objects } from '../../../lib/stores/aws/sdk/s3-objects.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';

const WRITES_PER_SECOND = 3_500;
/** Assumed, like the next. */
const DELETED_KEY_MS = 1;
const REFUSAL_MS = 10;

/** AWS does not publish how S3 admits a bulk request, so there are two assumed rules. Each gives the writes that must be left. */
const RULES = {
  /** While any capacity is left. Later writes pay off the debt. */
  debt: () => 1,
  /** Only if all of its keys fit, which favours single writes. */
  strict: (keys: number) => keys,
  /** For comparison. */
  unlimited: () => Number.NEGATIVE_INFINITY,
};

export type AdmissionRule = keyof typeof RULES;

/** Pass the result's `limitObjects` to a fleet or a stage. */
export function createWriteLimit(rule: AdmissionRule) {
  const usage = { offeredKeys: 0, refusedRequests: 0 };

  function limitObjects(objects: Objects, { clock, sleep, random }): Objects {
    let spare = WRITES_PER_SECOND;
    let filledMs = clock.elapsedMs();
    async function admit(keys: number): Promise<void> {
      const earned = ((clock.elapsedMs() - filledMs) * WRITES_PER_SECOND) / 1_000;
      spare = Math.min(WRITES_PER_SECOND, spare + earned);
      filledMs = clock.elapsedMs();
      if (spare >= RULES[rule](keys)) {
        spare -= keys;
        return;
      }
      usage.refusedRequests++;
      await sleep(REFUSAL_MS);
      throw Object.assign(new Error('Please reduce your request rate.'), { name: 'SlowDown' });
    }
    async function send({ input: { Key, Body, Delete } }, { abortSignal }) {
      const names = Delete?.Objects.map((object) => object.Key);
      usage.offeredKeys += names?.length ?? 0;
      await admit(names?.length ?? 1);
      if (names === undefined) await objects.put(Key, Body, abortSignal);
      else await sleep(names.length * DELETED_KEY_MS).then(() => objects.deleteMany(names));
      return {};
    }
    const metrics = createAwsMetrics(createPrometheusMeter());
    const calls = createAwsCalls({ clock, random, metrics });
    const client = () => ({ send });
    const { put, deleteMany } = createS3Objects({ client, bucket: 'fleet', calls, metrics, clock });
    return { ...objects, put, deleteMany };
  }
  return { limitObjects, usage };
}
