/** Explains which services are cheaper for a workload, and the drawbacks that the bill does not show. */
import type { Bill } from './bill.ts';
import { formatUsd } from './format-number.ts';
import { computingMs } from './function-cpu.ts';
import {
  PUBLISHERS_IN_TAIL_MAX,
  PUBLISHES_PER_SPILL,
  publishWriteUnits,
} from './operation-units.ts';
import { kinesisOnDemand } from './peer-bills.ts';
import { INTERNET_GIB } from './prices.ts';
import { runnerCeiling } from './push-usage.ts';
import { STORE_LATENCY } from './store-latency.ts';
import { derivedUsageOf, isExpress, isPacked, varveBill } from './varve-bill.ts';
import { publishRate, SECONDS_PER_MONTH, volumeOf } from './volume.ts';
import { batchMax, type Workload } from './workload.ts';

/** DynamoDB's per-partition limit, which also bounds a single item. */
const WRITE_UNITS_PER_SECOND = 1_000;
/** About what the fleet model stores of single messages with a key or a deduplication value. */
const CHECKED_PUBLISHES_PER_SECOND = 400;
const BATCHES_WORTH_NAMING = [10, 100, 1_000];

export function shortcomings(
  workload: Workload,
  own: Bill,
  peers: readonly Bill[],
): readonly string[] {
  return [
    ...cheaperPeers(own, peers),
    ...internetReaders(workload, own),
    ...batching(workload, own),
    ...singleMessages(workload),
    ...(isExpress(workload) ? [] : [latency(workload)]),
    ...busyStream(workload),
    ...slowRunner(workload),
    ...tooFast(workload),
    workload.push
      ? 'The push runner is billed while a target works, unlike an SQS event source mapping. The targets themselves and their retries are not in the bill.'
      : 'Polling adds up to one interval of latency. Long polls and event streams avoid that, but a function is billed while it waits (--long-poll).',
    'Not in the bill: writes for stored offsets, groups and delayed messages, pages of history (at most two GETs each once packed), transfer out of the region, logs, and any item without a listed price.',
  ];
}

function cheaperPeers(own: Bill, peers: readonly Bill[]): readonly string[] {
  const cheaper = peers.filter(({ usd }) => usd < own.usd);
  if (cheaper.length === 0) return ['For this workload none of the others is cheaper.'];
  const names = cheaper.map(({ name, usd, note }) => {
    return `${name} (${formatUsd(usd)}${note === undefined ? '' : `: ${note}`})`;
  });
  return [`Cheaper for this workload: ${names.join('; ')}.`];
}

/** Makes the bill comparable with those of services outside AWS. */
function internetReaders(workload: Workload, own: Bill): readonly string[] {
  const usd = volumeOf(workload).gibOut * INTERNET_GIB;
  if (usd === 0) return [];
  return [
    `The bills of S2 and Cloudflare include reads over the internet. Readers outside AWS add ${formatUsd(usd)} of transfer to Varve, which makes ${formatUsd(own.usd + usd)}.`,
  ];
}

/** What larger publishes would save. */
function batching(workload: Workload, own: Bill): readonly string[] {
  if (workload.batch > 1) return [];
  const possible = BATCHES_WORTH_NAMING.filter((batch) => batch <= batchMax(workload));
  const larger = possible.map((batch) => {
    return `${batch} per publish ${formatUsd(varveBill({ ...workload, batch }).usd)}`;
  });
  return [
    `Each publish pays for ${isExpress(workload) ? 'at least three table writes' : 'a PUT, regardless of size'}. In batches the same messages cost: ${larger.join(', ')}, instead of ${formatUsd(own.usd)}. The server batches concurrent publishes automatically (--linger).`,
  ];
}

/** Reports the volume above which Kinesis is cheaper for unbatched publishes to one stream. */
function singleMessages(workload: Workload): readonly string[] {
  const publishes = kinesisBreakEven(workload);
  if (publishes === undefined) return [];
  const millions = (publishes / 1e6).toFixed(1);
  return [
    `With one message per publish, Kinesis on demand is cheaper above ${millions} million messages per stream per month.`,
  ];
}

/** In messages a month. A message's price changes with the rate, so this bisects. Undefined if the bills do not cross. */
export function kinesisBreakEven(workload: Workload): number | undefined {
  const isKinesisCheaper = (messages: number): boolean => {
    const messagesPerSecond = messages / SECONDS_PER_MONTH;
    const single = { ...workload, batch: 1, streams: 1, messagesPerSecond };
    return kinesisOnDemand(single).usd < varveBill(single).usd;
  };
  let low = 1;
  let high = 1e12;
  if (isKinesisCheaper(low) || !isKinesisCheaper(high)) return undefined;
  while (high / low > 1.001) {
    const middle = Math.sqrt(low * high);
    if (isKinesisCheaper(middle)) high = middle;
    else low = middle;
  }
  return high;
}

function latency({ memoryMb }: Workload): string {
  const { s3Put, dynamodbWrite, s3Get, dynamodbRead } = STORE_LATENCY;
  const publish = Math.round(s3Put.medianMs + dynamodbWrite.medianMs + computingMs(2, memoryMb));
  const read = s3Get.medianMs + dynamodbRead.medianMs;
  return `An acknowledgement waits for S3: median ${publish} ms, p99 above ${s3Put.p99Ms} ms; a reader at the tail waits another ${read} ms. Kinesis and SQS take tens of ms.`;
}

function isMostlyBundled(workload: Workload): boolean {
  return derivedUsageOf(workload).share >= 0.5;
}

/** The packer's saved requests make up for half of the price. */
function busyStream(workload: Workload): readonly string[] {
  if (!isMostlyBundled(workload)) return [];
  return [
    `Above about 60 publishes per second, a stream writes derived bundles so that its consumers keep up. They add about ${isPacked(workload) ? 5 : 11}% to the price of publishing, which the bill includes, and 110 ms to the p99 of an acknowledgement. Larger batches avoid them, and so does --auto-express all for small messages.`,
  ];
}

function slowRunner(workload: Workload): readonly string[] {
  const sharesReads = isExpress(workload) || isMostlyBundled(workload);
  const ceiling = Math.round(runnerCeiling(workload, sharesReads) / 10) * 10;
  if (!workload.push || publishRate(workload) <= ceiling) return [];
  return [
    `Push falls behind above about ${ceiling} publishes per second on one stream, because CPU time limits it; use larger batches, or raise --push-memory up to 1769.`,
  ];
}

function tooFast(workload: Workload): readonly string[] {
  const perStream = publishRate(workload);
  // Spills write the tail too, and named publishers enlarge it.
  const units = publishWriteUnits(Math.min(workload.publishers, PUBLISHERS_IN_TAIL_MAX));
  const plain = Math.floor(WRITE_UNITS_PER_SECOND / (units * (1 + 1 / PUBLISHES_PER_SPILL)));
  const isChecked = workload.idempotencyWindowMs !== undefined || workload.cacheSize !== undefined;
  const ceiling = isChecked ? Math.min(plain, CHECKED_PUBLISHES_PER_SECOND) : plain;
  if (perStream <= ceiling) return [];
  return [
    `${Math.round(perStream).toLocaleString('en')} publishes per second on one stream exceed DynamoDB's limit for one item (at most ${ceiling} publishes), and throttled functions are billed; use larger batches, or more streams or queues.`,
  ];
}
