/** Explains the drawbacks and the costs that the bill does not show. */
import type { Bill } from './bill.ts';
import { formatQuantity, formatUsd } from './format-number.ts';
import { computingMs } from './function-cpu.ts';
import { kinesisOnDemand } from './peer-bills.ts';
import { INTERNET_GIB } from './prices.ts';
import { STORE_LATENCY } from './store-latency.ts';
import { derivedUsageOf, isExpress, isPacked, varveBill } from './varve-bill.ts';
import { dividedWorkload, keysOf, SECONDS_PER_MONTH, volumeOf } from './volume.ts';
import type { Workload } from './workload.ts';

export function shortcomings(workload: Workload, own: Bill): readonly string[] {
  const unpriced = workload.delayed
    ? `storage of messages while they wait, ${workload.cancelledShare === undefined ? 'cancellations (--cancelled), ' : ''}writes for stored offsets and groups`
    : `writes for stored offsets, ${workload.workers ? 'further ' : ''}groups and delayed messages`;
  return [
    ...internetReaders(workload, own),
    ...(workload.delayed
      ? []
      : [...singleMessages(workload), ...publishLatency(dividedWorkload(workload))]),
    workload.push
      ? 'The push runner is billed while a target works, unlike an SQS event source mapping. The targets themselves are not in the bill.'
      : 'Polling adds up to one interval of latency. Long polls and event streams avoid that, but a function is billed while it waits (--long-poll).',
    ...timedWork(workload),
    ...groupAssumptions(workload),
    `Not in the bill: ${unpriced}, pages of history (at most two GETs each once packed), transfer out of the region, logs, and any item without a listed price.`,
  ];
}

function timedWork({ queue, push, retries }: Workload): readonly string[] {
  if (!queue && !push) return [];
  return [
    `The bill leaves out ${retries ? '' : 'retries (--retries), '}dead letters, schedules and TTLs. The last two also keep the deliver function running, which --deliver-hours prices.`,
  ];
}

function groupAssumptions(workload: Workload): readonly string[] {
  const { push, workers } = workload;
  const keys = `Key order is calculated for ${formatQuantity(keysOf(workload))} equally busy keys in each stream. Fewer keys conflict more often, which changes the price and can lower the capacity.`;
  return [
    ...(workers
      ? [
          "The workers' handlers are assumed to take no time, and their machines are not in the bill.",
        ]
      : []),
    ...((push ?? workers)?.ordering === 'key' ? [keys] : []),
  ];
}

function publishLatency(workload: Workload): readonly string[] {
  return [...(isExpress(workload) ? [] : [latency(workload)]), ...busyStream(workload)];
}

/** Makes the bill comparable with those of services outside AWS. */
function internetReaders(workload: Workload, own: Bill): readonly string[] {
  const usd = volumeOf(workload).gibOut * INTERNET_GIB;
  if (usd === 0) return [];
  return [
    `The bills of S2 and Cloudflare include reads over the internet. Readers outside AWS add ${formatUsd(usd)} of transfer to Varve, which makes ${formatUsd(own.usd + usd)}.`,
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

/** The packer's saved requests make up for half of the price. */
function busyStream(workload: Workload): readonly string[] {
  if (derivedUsageOf(workload).share < 0.5) return [];
  return [
    `Above about 60 publishes per second, a stream writes derived bundles so that its consumers keep up. They add about ${isPacked(workload) ? 5 : 11}% to the price of publishing, which the bill includes, and 110 ms to the p99 of an acknowledgement. Larger batches avoid them, and so does --auto-express all for small messages.`,
  ];
}
