/**
 * Packs a segment of 64 MiB as the maintenance function does, and reports its peak memory: `node
 * pack-large-segment.ts <KiB per publish>`. Neither the bucket nor a cache keeps any of the bytes.
 */
import { randomFillSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import { encodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { append, createStream, publish } from '../../contract/contract-steps.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { batchOf } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';

const SEGMENT_BYTES = 64 * 1024 * 1024;
const bodyBytes = Number(process.argv[2]) * 1024;
const clock = createManualClock(1e12);
const pieces: number[] = [];

const batch = batchOf(new Uint8Array(bodyBytes));

/** Each chunk gets different, incompressible bytes. The body is the end of a record. */
function chunkObject(): Uint8Array {
  randomFillSync(batch.records, batch.records.length - bodyBytes);
  return encodeChunkObject([{ ...batch, timeMs: clock.nowMs() }]);
}

const objects: Objects = {
  ...createMemoryObjects(),
  async put(name, bytes) {
    if (name.includes('/s/')) pieces.push(bytes.length);
  },
  get: async () => chunkObject(),
};

async function main(): Promise<void> {
  const store = createAwsStore({
    table: createMemoryTable(),
    objects,
    clock,
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: {
      warn() {},
      error(event, details) {
        throw new Error(event, { cause: details });
      },
    },
    cacheBytes: 1,
  });
  await createStream(store);
  const one = append(batch, { timeMs: clock.nowMs() });
  for (let n = 0; n <= SEGMENT_BYTES / bodyBytes; n++) await publish(store, one);
  await clock.advance(5_000);
  const { done, failed } = await store.maintenance.run(new AbortController().signal);
  const peak = /VmHWM:\s+([0-9]+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  process.stdout.write(JSON.stringify({ done, failed, pieces, peakMib: Number(peak) / 1024 }));
}

await main();
