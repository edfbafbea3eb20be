/** Prices the same workload on other services, using published prices only. */
import { type Bill, billOf, line } from './bill.ts';
import {
  CLOUDFLARE_K2,
  EVENTBRIDGE,
  KINESIS_ON_DEMAND,
  KINESIS_PROVISIONED,
  KINESIS_RETENTION,
  MSK_SERVERLESS,
  S2,
  SNS_AND_SQS,
  WARPSTREAM,
} from './prices.ts';
import { copiesOf, GIB, HOURS_PER_MONTH, volumeOf } from './volume.ts';
import type { Workload } from './workload.ts';

const { includedDays, extendedDays, longTermGibMonth } = KINESIS_RETENTION;
const DAY_MS = 86_400_000;

export function peerBills(workload: Workload): readonly Bill[] {
  // A group of workers gets every message, as a reader does.
  const readers = workload.readers + (workload.workers ? 1 : 0);
  return [
    kinesisOnDemand,
    kinesisProvisioned,
    mskServerless,
    snsAndSqs,
    s2,
    cloudflareK2,
    warpstream,
    eventBridge,
  ].map((bill) => bill({ ...workload, readers }));
}

export function kinesisOnDemand(workload: Workload): Bill {
  const { messages, gibOut } = volumeOf(workload);
  const {
    source,
    streamHour,
    gibIn,
    gibOut: out,
    extendedGibMonth,
    recordStepBytes,
  } = KINESIS_ON_DEMAND;
  const charged = steps(workload.messageBytes, recordStepBytes) * recordStepBytes;
  return billOf({
    name: 'Kinesis, on demand',
    source,
    lines: [
      line('stream-hours', workload.streams * HOURS_PER_MONTH, streamHour),
      line('GiB in', (messages * charged) / GIB, gibIn),
      line('GiB out', gibOut, out),
      line('extended GiB-months', gibAged(workload, includedDays, extendedDays), extendedGibMonth),
      line('long-term GiB-months', gibAged(workload, extendedDays), longTermGibMonth),
    ],
    note: 'one record per message',
  });
}

function kinesisProvisioned(workload: Workload): Bill {
  const { messages } = volumeOf(workload);
  const { source, shardHour, extendedShardHour, putUnit, putUnitBytes, ...shard } =
    KINESIS_PROVISIONED;
  const records = workload.messagesPerSecond / workload.streams;
  const bytes = records * workload.messageBytes;
  const shards = Math.max(
    1,
    Math.ceil(bytes / shard.shardBytesIn),
    Math.ceil(records / shard.shardRecordsIn),
    Math.ceil((bytes * copiesOf(workload)) / shard.shardBytesOut),
  );
  const shardHours = workload.streams * shards * HOURS_PER_MONTH;
  const isExtended = workload.retentionMs > includedDays * DAY_MS;
  return billOf({
    name: 'Kinesis, provisioned',
    source,
    lines: [
      line('shard-hours', shardHours, shardHour),
      line('put units', messages * steps(workload.messageBytes, putUnitBytes), putUnit),
      line('extended shard-hours', isExtended ? shardHours : 0, extendedShardHour),
      line('long-term GiB-months', gibAged(workload, extendedDays), longTermGibMonth),
    ],
    note: 'no headroom for peaks; one record per message',
  });
}

/** The retained data whose age is between these days. */
function gibAged(workload: Workload, fromDays: number, toDays = Number.POSITIVE_INFINITY): number {
  const days = Math.min(workload.retentionMs / DAY_MS, toDays) - fromDays;
  return (volumeOf(workload).gibIn * Math.max(days, 0) * 24) / HOURS_PER_MONTH;
}

function mskServerless(workload: Workload): Bill {
  const { gibIn, gibOut, gibStored } = volumeOf(workload);
  const { streams, partitions = 1 } = workload;
  const price = MSK_SERVERLESS;
  return billOf({
    name: 'MSK Serverless',
    source: price.source,
    lines: [
      line('cluster-hours', HOURS_PER_MONTH, price.clusterHour),
      line('partition-hours', streams * partitions * HOURS_PER_MONTH, price.partitionHour),
      line('GiB in', gibIn, price.gibIn),
      line('GiB out', gibOut, price.gibOut),
      line('GiB-months', gibStored, price.gibMonth),
    ],
    note: 'a partition for each stream or partition',
  });
}

function snsAndSqs(workload: Workload): Bill {
  const { batch, queue } = workload;
  const readers = copiesOf(workload);
  const { messages } = volumeOf(workload);
  const price = SNS_AND_SQS;
  const together = Math.min(batch, price.messagesPerRequest);
  const requests =
    (messages / together) * steps(together * workload.messageBytes, price.requestStepBytes);
  return billOf({
    name: queue ? 'SQS' : 'SNS with an SQS queue per reader',
    source: price.source,
    lines: [
      line('publishes', requests, queue ? price.sqsRequest : price.snsPublish),
      // A receive with the data, and a delete without.
      line('receives', requests * readers, price.sqsRequest),
      line('deletes', (messages / together) * readers, price.sqsRequest),
    ],
    note: 'no replay; empty receives are not counted',
  });
}

function eventBridge(workload: Workload): Bill {
  const { messages } = volumeOf(workload);
  const { source, event, eventStepBytes } = EVENTBRIDGE;
  return billOf({
    name: 'EventBridge',
    source,
    lines: [line('events', messages * steps(workload.messageBytes, eventStepBytes), event)],
    note: 'pushes only, in no order; an archive for replay costs more',
  });
}

function s2(workload: Workload): Bill {
  const { gibIn, gibOut, gibStored, publishes, finds } = volumeOf(workload);
  return billOf({
    name: 'S2',
    source: S2.source,
    lines: [
      line('appends', publishes, S2.append),
      line('reads', finds, S2.read),
      line('GiB in', gibIn, S2.gibIn),
      line('GiB out', gibOut, S2.gibOut),
      line('GiB-months', gibStored, S2.gibMonth),
    ],
    note: 'read over the internet; approximate prices',
  });
}

function cloudflareK2(workload: Workload): Bill {
  const { gibIn, gibOut, gibStored } = volumeOf(workload);
  return billOf({
    name: 'Cloudflare K2',
    source: CLOUDFLARE_K2.source,
    lines: [
      line('GiB in', gibIn, CLOUDFLARE_K2.gibIn),
      line('GiB out', gibOut, CLOUDFLARE_K2.gibOut),
      line('GiB-months', gibStored, CLOUDFLARE_K2.gibMonth),
    ],
    note: 'in beta',
  });
}

function warpstream(workload: Workload): Bill {
  const { gibIn, gibStored } = volumeOf(workload);
  return billOf({
    name: 'WarpStream',
    source: WARPSTREAM.source,
    lines: [
      line('smallest tier', 1, WARPSTREAM.smallestTier),
      line('GiB in', gibIn, WARPSTREAM.gibIn),
      line('GiB-months', gibStored, WARPSTREAM.gibMonth),
    ],
    note: 'plus your own machines and S3; larger tiers $500 and $1500',
  });
}

function steps(bytes: number, stepBytes: number): number {
  return Math.max(1, Math.ceil(bytes / stepBytes));
}
