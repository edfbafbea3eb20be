/** The repair and audit of a restored stream that takes ten plain publishes a second, while one request in 100 fails. */

import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { repairTable } from '../../../lib/stores/aws/restore/repair-table.ts';
import { undeleteReferenced } from '../../../lib/stores/aws/restore/undelete-referenced.ts';
import { createAwsCalls, REPAIR_RETRIES } from '../../../lib/stores/aws/sdk/aws-call.ts';
import { createAwsMetrics } from '../../../lib/stores/aws/sdk/aws-metrics.ts';
import { createUndelete } from '../../../lib/stores/aws/sdk/undelete-objects.ts';
import { chunkObjectName, parseChunkObjectName } from '../../../lib/stores/format/object-key.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createVersionListing } from '../../support/aws/version-listing.ts';
import { batchOf } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { createFleet } from './fleet.ts';
import { OLD_PIECES, writeHistory } from './written-history.ts';

const PER_SECOND = 10;
const PER_HOUR = 3_600 * PER_SECOND;
const BODY_BYTES = 256;
const FAILING_SHARE = 0.01;
/** Assumed for a page of 1,000 versions, for removing as many markers, and for a page of a scan. */
const PAGE_MS = 500;
const ITEMS_PER_SCAN_PAGE = 1_000;
/** Assumed for the machine that runs the command: 100 Mbit/s. */
const BYTES_PER_MS = 12_500;
/** The unpacked messages are a full segment of 64 MiB, and the hour for which packed chunks are kept. */
const STAGE = { packed: 35 * 24 * PER_HOUR, loose: 2 ** 26 / BODY_BYTES + PER_HOUR };
const SMALL = { packed: 2 * PER_HOUR, loose: 2_000 };
const LARGE = { packed: 12 * PER_HOUR, loose: 6_000 };

export const REPAIR_ROWS = {
  'repair: 35 days at 10 publishes/s, 1 request in 100 fails': async ({ seed }) => {
    const small = await measureRepair(seed, SMALL);
    const older = await measureRepair(seed, { ...SMALL, packed: LARGE.packed });
    const looser = await measureRepair(seed, { ...SMALL, loose: LARGE.loose });
    const growth = ({ minutes }, size: keyof Size) =>
      ((minutes - small.minutes) * (STAGE[size] - SMALL[size])) / (LARGE[size] - SMALL[size]);
    const [packed, loose] = [growth(older, 'packed'), growth(looser, 'loose')];
    return {
      '2 hours, s': 60 * small.minutes,
      '12 hours, s': 60 * older.minutes,
      '2 hours, pages listed': small.pages,
      '12 hours, pages listed': older.pages,
      'failed requests': small.failures + older.failures + looser.failures,
      '35 days, extrapolated min': small.minutes + packed + loose,
      'of which for unpacked messages': loose,
    };
  },
};

type Fleet = ReturnType<typeof createFleet>;
type Size = typeof STAGE;

async function measureRepair(seed: number, size: Size) {
  const fleet = createFleet(seed);
  const { clock } = fleet;
  const { bucket, needed } = await fleet.run(writeStage(fleet, size));
  const { context, calls, send, seen } = failingStores(fleet, bucket.send, seed);
  const startMs = clock.elapsedMs();
  async function* prepare(survey) {
    const s3 = { client: () => ({ send }), bucket: 'b', calls };
    const undelete = createUndelete(s3, clock.nowMs());
    yield `${await undeleteReferenced({ table: context.table, undelete, progress() {} }, survey)}`;
  }
  await fleet.run(Array.fromAsync(repairTable(context, { prepare })));
  if (bucket.undeleted.size !== needed)
    throw new Error(`undeleted ${bucket.undeleted.size} of ${needed} objects`);
  const found = ({ what }) => {
    throw new Error(what);
  };
  await fleet.run(
    createAwsAudit(context).run({ found, progress() {} }, new AbortController().signal),
  );
  return {
    minutes: (clock.elapsedMs() - startMs) / 60_000,
    pages: bucket.counts.pages,
    failures: seen.failures,
  };
}

/** The chunks that were unpacked at the restore point have been deleted since. The others were deleted before. */
async function writeStage(fleet: Fleet, size: Size) {
  const { clock, setUp, objects } = fleet;
  const count = size.packed;
  await writeHistory(fleet, { count, bytes: BODY_BYTES, segmentMessages: PER_HOUR, ...OLD_PIECES });
  const batch = batchOf('x'.repeat(BODY_BYTES));
  for (let at = 0; at < size.loose; at++) await publishMessages(setUp, { stream: 's', batch });
  const nowMs = clock.nowMs();
  const loose = objects.names().filter(parseChunkObjectName);
  const { streamId } = parseChunkObjectName(loose[0]);
  const packed = Array.from({ length: count }, (_, at) => {
    const timeMs = nowMs - ((at + PER_HOUR) * 1_000) / PER_SECOND;
    const Key = chunkObjectName({ streamId, ulid: encodeUlid(timeMs, '0'.repeat(20)) });
    return { Key, deletedMs: timeMs };
  });
  const deletedSince = loose.map((Key) => ({ Key, deletedMs: nowMs + 3_600_000 }));
  return { bucket: createVersionListing([...packed, ...deletedSince]), needed: loose.length };
}

/** Every call goes through the retries of the real command. */
function failingStores(fleet: Fleet, sendToBucket, seed: number) {
  const { clock, sleep, slow } = fleet;
  const { random } = fleet.setUp;
  const chance = seededRandom(seed + 1);
  const seen = { failures: 0 };
  const metrics = createAwsMetrics(createPrometheusMeter());
  const calls = createAwsCalls({ clock, random, metrics, retries: REPAIR_RETRIES });
  async function failSometimes(): Promise<void> {
    if (chance() >= FAILING_SHARE) return;
    seen.failures++;
    await sleep(PAGE_MS);
    throw Object.assign(new Error('made up'), { name: 'InternalError' });
  }
  const retried = (service, port) =>
    Object.fromEntries(
      Object.entries(port).map(([name, call]) => {
        const operation = calls.operation(service, name);
        const send = (given) => failSometimes().then(() => call(...given));
        return [name, (...given) => operation({ effect: 'repeatable', send: () => send(given) })];
      }),
    );
  const { scanPage, ...table } = retried('dynamodb', {
    ...slow.table,
    scanPage: () => sleep(PAGE_MS),
  });
  async function* scan() {
    for (const [at, item] of fleet.table.items().entries()) {
      if (at % ITEMS_PER_SCAN_PAGE === 0) await scanPage();
      yield item;
    }
  }
  async function get(name: string) {
    const bytes = await slow.objects.get(name);
    await sleep((bytes?.length ?? 0) / BYTES_PER_MS);
    return bytes;
  }
  const list = (query) => sleep(PAGE_MS).then(() => fleet.objects.list(query));
  const context = createAwsContext({
    table: { ...table, scan },
    objects: retried('s3', { get, list, getRange: slow.objects.getRange }),
    clock,
    random,
    meter: createPrometheusMeter(),
    telemetry: { error() {}, warn() {} },
  });
  const send = (command) =>
    failSometimes()
      .then(() => sleep(PAGE_MS))
      .then(() => sendToBucket(command));
  return { context, calls, send, seen };
}
