/** The text that `varve cost` prints. */
import { formatDuration } from '../../core/values/duration.ts';
import type { Bill } from './bill.ts';
import { capacityWarnings } from './ceilings.ts';
import { formatQuantity, formatUsd } from './format-number.ts';
import { peerBills } from './peer-bills.ts';
import { batchingSaving, bestSetting, SAVING_MIN, type Saving } from './savings.ts';
import { shortcomings } from './shortcomings.ts';
import { varveBill } from './varve-bill.ts';
import { volumeOf } from './volume.ts';
import { WORKER_CONCURRENCY } from './worker-polls.ts';
import type { Workload } from './workload.ts';

const WIDTH = 96;
/** Smaller amounts are omitted. */
const SHOWN_USD_MIN = 0.0005;

export function costReport(workload: Workload): string {
  const own = varveBill(workload);
  const peers = peerBills(workload);
  const items = own.lines
    .filter(({ usd }) => usd >= SHOWN_USD_MIN)
    .map(({ label, quantity, usd }) => {
      return `    ${label.padEnd(24)} ${formatQuantity(quantity).padStart(16)} ${formatUsd(usd).padStart(12)}`;
    });
  const sections = [
    [summary(own, workload), ...verdict(workload), ...savings(workload)],
    [heading(workload), ...items, `    ${sourceOf(own)}`],
    ...peerSection(
      workload.delayed ? 'Cheaper, but without long delays' : 'Cheaper for this workload',
      peers.filter(({ usd }) => usd < own.usd),
      workload,
    ),
    ...peerSection(
      workload.delayed ? 'Not cheaper, even without long delays' : 'Not cheaper',
      peers.filter(({ usd }) => usd >= own.usd),
      workload,
    ),
    ['Keep in mind', ...shortcomings(workload, own).map((text) => wrapped(text))],
  ];
  return `${sections.map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

/** Empty if the workload is within every ceiling. */
export function warningReport(workload: Workload): string {
  const lines = warningLines(workload);
  return lines.length === 0 ? '' : `\n${lines.join('\n')}\n`;
}

function warningLines(workload: Workload): readonly string[] {
  const warnings = capacityWarnings(workload).map((text) => wrapped(text));
  if (warnings.length === 0) return [];
  return ['Warning: a stage may not sustain this workload (docs/capacity.md)', ...warnings];
}

function verdict(workload: Workload): readonly string[] {
  const warnings = warningLines(workload);
  if (warnings.length > 0) return warnings;
  return [
    'A stage sustains this workload in a model, if this rate is its peak (docs/capacity.md).',
  ];
}

function savings(workload: Workload): readonly string[] {
  const setting = bestSetting(workload);
  const batching = batchingSaving(workload);
  const priced = ({ usd, text }: Saving): string => `${formatUsd(usd)} a month with ${text}.`;
  const lines = [
    setting
      ? `The setting that saves most: ${priced(setting)}`
      : `No setting saves ${100 * SAVING_MIN}% or more.`,
    ...(batching ? [`If producers can batch: ${priced(batching)}`] : []),
  ];
  return lines.map((text) => wrapped(text, ''));
}

function peerSection(title: string, bills: readonly Bill[], workload: Workload): string[][] {
  const lines = bills
    .toSorted((one, other) => one.usd - other.usd)
    .flatMap((bill) => [summary(bill, workload), `    ${sourceOf(bill)}`]);
  return bills.length === 0 ? [] : [[title, ...lines]];
}

function heading(workload: Workload): string {
  const { messagesPerSecond, messageBytes, batch, streams, readers, publishers } = workload;
  const every = formatDuration(workload.readEveryMs);
  const { push, longPoll, idempotencyWindowMs, cacheSize, retries, partitions, workers } = workload;
  const polling = workload.workLoops
    ? `run work() with a concurrency of ${WORKER_CONCURRENCY}`
    : `${longPoll ? 'long-poll' : 'poll'} every ${every}`;
  const reading = push
    ? `take ${formatDuration(push.handlerMs)} for a push of up to ${push.batchSize}${push.mayGrow ? ', or more when behind' : ''}`
    : polling;
  const kept = formatDuration(workload.retentionMs);
  return wrapped(
    `A month of ${messagesPerSecond} messages/s of ${messageBytes} bytes, ${batch} per publish: ` +
      `${formatQuantity(volumeOf(workload).gibIn)} GiB, kept ${kept}. ${workload.queue ? 'Queues' : 'Streams'}: ${streams}. On each of them ` +
      `readers: ${readers}, which ${reading}; named publishers: ${publishers}. ` +
      (partitions ? `Partitions of each: ${partitions}. ` : '') +
      (workers
        ? `Workers on each: ${workers.count}, with ordering ${workers.ordering ?? 'none'}. `
        : '') +
      (idempotencyWindowMs
        ? `Idempotency keys, kept ${formatDuration(idempotencyWindowMs)}. `
        : '') +
      (workload.delayed
        ? 'Every message is delayed; those of one publish are due together. '
        : '') +
      (workload.cancelledShare
        ? `${(100 * workload.cancelledShare).toLocaleString('en')}% are cancelled. `
        : '') +
      (retries
        ? `${(100 * retries.share).toLocaleString('en')}% of the attempts fail, with a first wait of ${formatDuration(retries.waitMs)}. `
        : '') +
      (cacheSize ? `Deduplication in a cache of ${cacheSize}. ` : '') +
      `Functions of ${workload.memoryMb} MB. Deleted objects stay ${workload.undeleteDays} days.`,
    '',
  );
}

function summary({ name, usd }: Bill, workload: Workload): string {
  const { gibIn, messages } = volumeOf(workload);
  const perGib = `${formatUsd(usd / gibIn)} a GiB`;
  const perMillion = `${formatUsd((usd / messages) * 1e6)} per million messages`;
  return `${name.padEnd(34)} ${formatUsd(usd).padStart(10)} a month, ${perGib}, ${perMillion}`;
}

function sourceOf({ source, note }: Bill): string {
  const from = `${source.where}, ${source.asOf}`;
  return note === undefined ? from : `${from}; ${note}`;
}

/** Wraps a paragraph with a hanging indent. */
function wrapped(text: string, mark = '- '): string {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > WIDTH) {
      lines.push(line);
      line = '';
    }
    line = line === '' ? word : `${line} ${word}`;
  }
  return mark + [...lines, line].join(`\n${' '.repeat(mark.length)}`);
}
