/**
 * `varve audit`: reports lost, corrupt and orphaned data in a store. Changes nothing without `--repair`, `--replaces` or
 * `--skip-damaged`. Exits with 0 if the store is sound, 1 if there are findings, and 2 if the audit could not
 * complete.
 */

import process from 'node:process';
import type { StreamName } from '../../core/log/ids.ts';
import { withProxyAdvice } from '../../core/outgoing-proxy.ts';
import { printable } from '../../core/quote.ts';
import { parseInstant } from '../../core/values/instant.ts';
import type { Audit, AuditCounts, AuditFinding, AuditKind } from '../../ports/audit.ts';
import type { Clock } from '../../ports/clock.ts';
import { parseStore, type StoreConfig } from '../../server/config/store-config.ts';
import {
  type AwsAuditOptions,
  type OpenedAudit,
  openAwsAudit,
} from '../../stores/aws/open-audit.ts';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import { openFolderAudit } from '../../stores/embedded/maintenance/audit-folder.ts';
import { createPrometheusMeter } from '../../system/prometheus-meter.ts';
import { createSystemClock } from '../../system/system-clock.ts';
import { createSystemRandom } from '../../system/system-random.ts';
import { asFields } from '../../wire/fields.ts';

/** Per kind. Further findings are only counted. */
const PRINTED_MAX = 100;
const PROGRESS_EVERY_MS = 5_000;
const MISSING_RESOURCES: ReadonlyMap<unknown, 'bucket' | 'table'> = new Map([
  ['NoSuchBucket', 'bucket'],
  ['ResourceNotFoundException', 'table'],
]);

export interface AuditOptions {
  readonly data?: string;
  readonly store?: string;
  readonly bucket?: string;
  readonly table?: string;
  readonly region?: string;
  readonly repair?: boolean;
  readonly restorePoint?: string;
  readonly takeOver?: boolean;
  readonly replaces?: readonly string[];
  readonly skipDamaged?: boolean;
  readonly stream?: string;
  readonly json?: boolean;
}

/** Returns the exit code. */
export async function runAudit(options: AuditOptions): Promise<number> {
  try {
    return await auditStore(options);
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    process.stderr.write(
      `varve audit: ${printable(withProxyAdvice(message, error, process.env))}\n`,
    );
    return 2;
  }
}

async function auditStore({
  repair = false,
  restorePoint: point,
  takeOver: mustTakeOver = false,
  replaces = [],
  json = false,
  skipDamaged: skips = false,
  stream: name,
  region,
  ...values
}: AuditOptions): Promise<number> {
  const parsed = parseStore({ flags: values, environment: { ...process.env, AWS_REGION: region } });
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  if ((values.table || values.bucket || region) && !values.store && parsed.store.kind !== 'aws')
    throw new Error('--table, --bucket and --region need --store aws');
  const clock = createSystemClock();
  if (mustTakeOver) requireTableRepair('--take-over', repair, parsed.store);
  if (point !== undefined) requireTableRepair('--restore-point', repair, parsed.store);
  checkReplaced(replaces, parsed.store);
  const stream = selectedStream(name, repair || replaces.length > 0);
  const pointMs = point === undefined ? undefined : parseRestorePoint(point, clock);
  const output = json ? process.stderr : process.stdout;
  const options = { replaces, mustTakeOver, skipsDamage: skips };
  const { audit, takeOver, close } = openAudit(parsed.store, clock, options);
  try {
    const steps = repair ? audit.repair(pointMs) : ((await takeOver?.()) ?? []);
    for await (const done of steps) output.write(`repaired: ${printable(done)}\n`);
    return await report(audit, clock, { json, skips, repair, stream });
  } catch (error) {
    throw nameMissingResource(error, parsed.store);
  } finally {
    close();
  }
}

/** The errors of AWS name neither the table nor the bucket. */
function nameMissingResource(error: unknown, store: StoreConfig): unknown {
  const kind = MISSING_RESOURCES.get(asFields(asFields(error)['cause'])['name']);
  if (kind === undefined || store.kind !== 'aws') return error;
  const subject = `${kind} ${JSON.stringify(store[kind])}`;
  return new Error(`${subject} does not exist; check --${kind} and the region, ${store.region}`, {
    cause: error,
  });
}

function requireTableRepair(flag: string, isRepair: boolean, store: StoreConfig): void {
  if (!isRepair || store.kind !== 'aws') throw new Error(`${flag} needs --repair and --store aws`);
}

/** Any name will do, because an unknown one fails the audit. */
function selectedStream(name: string | undefined, changesStore: boolean): StreamName | undefined {
  if (name !== undefined && changesStore)
    throw new Error('--stream cannot be combined with --repair or --replaces');
  return name as StreamName | undefined;
}

function checkReplaced(tables: readonly string[], store: StoreConfig): void {
  if (tables.length === 0) return;
  if (store.kind !== 'aws') throw new Error('--replaces needs --store aws');
  if (tables.some((table) => !/^[\w.-]{3,255}$/.test(table) || table === store.table))
    throw new Error(
      '--replaces must be the name of another table than --table, such as varve-prod',
    );
}

function openAudit(store: StoreConfig, clock: Clock, options: AwsAuditOptions): OpenedAudit {
  if (store.kind === 'embedded') return openFolderAudit(store.data, clock);
  const dependencies = {
    clock,
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: { error: () => {}, warn: () => {} },
  };
  return openAwsAudit({ ...proxyConfig(process.env), ...store }, dependencies, {
    ...options,
    progress: progressPrinter(clock),
    warn: (text) => process.stderr.write(`warning: ${printable(text)}\n`),
  });
}

/** Prints a line only if the last one is some seconds old. */
function progressPrinter(clock: Clock): (text: string) => void {
  let shownMs = clock.elapsedMs();
  return (text) => {
    if (clock.elapsedMs() - shownMs < PROGRESS_EVERY_MS) return;
    shownMs = clock.elapsedMs();
    process.stderr.write(`${printable(text)}\n`);
  };
}

function parseRestorePoint(text: string, clock: Clock): number {
  const parsed = parseInstant(text, { requireZone: true });
  if (parsed.kind === 'ok' && parsed.ms <= clock.nowMs()) return parsed.ms;
  throw new Error('--restore-point must be a past time with a zone, such as 2026-11-29T10:00:00Z');
}

interface ReportOptions {
  readonly json: boolean;
  readonly skips: boolean;
  readonly repair: boolean;
  readonly stream: StreamName | undefined;
}

async function report(
  audit: Audit,
  clock: Clock,
  { json, skips, repair, stream }: ReportOptions,
): Promise<number> {
  const findings: AuditFinding[] = [];
  const kinds: { [Kind in AuditKind]: number } = { dangling: 0, hole: 0, corrupt: 0, orphan: 0 };
  const counts = new Counts(clock);
  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  const skipped: AuditFinding[] = [];
  const skip = (finding: AuditFinding) => {
    skipped.push(finding);
    if (!json) process.stdout.write(`skipped: ${printable(finding.what)}\n`);
  };
  const watcher = {
    skipped: skips ? skip : undefined,
    found(finding: AuditFinding) {
      if (++kinds[finding.kind] > PRINTED_MAX) return;
      if (json) findings.push(finding);
      else process.stdout.write(`${finding.kind}: ${printable(finding.what)}\n`);
    },
    progress: (some: Partial<AuditCounts>) => counts.add(some),
  };
  await audit.run(watcher, stop.signal, stream);
  const found = Object.entries(kinds).map(([kind, count]) => `${count} ${kind}`);
  if (skips) found.push(`${skipped.length} skipped`);
  const summary = json
    ? JSON.stringify({ ...counts.sums, ...kinds, findings, ...(skips && { skipped }) })
    : `${counts.text()}: ${found.join(', ')}`;
  process.stdout.write(`${printable(summary)}\n`);
  if (stop.signal.aborted) throw new Error('interrupted before the audit was complete');
  // Objects written after a restore point are orphaned, and harmless.
  const failures = repair ? { ...kinds, orphan: 0 } : kinds;
  return Object.values(failures).some((count) => count > 0) ? 1 : 0;
}

/** Accumulates totals and prints progress periodically. */
class Counts {
  readonly #print: (text: string) => void;
  readonly sums = { streams: 0, messages: 0, objects: 0, bytes: 0 };

  constructor(clock: Clock) {
    this.#print = progressPrinter(clock);
  }

  add({ streams = 0, messages = 0, objects = 0, bytes = 0 }: Partial<AuditCounts>): void {
    this.sums.streams += streams;
    this.sums.messages += messages;
    this.sums.objects += objects;
    this.sums.bytes += bytes;
    this.#print(`${this.text()} so far`);
  }

  text(): string {
    const { streams, messages, objects, bytes } = this.sums;
    return `${streams} streams, ${messages} messages, ${objects} objects, ${bytes} bytes`;
  }
}
