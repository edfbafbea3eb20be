/** The server's log: JSON lines on standard error. No failure of it may stop the service (SPEC FD44, FD45). */
import type { Writable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { pino } from 'pino';
import { printableLines } from '../core/quote.ts';
import type { Clock } from '../ports/clock.ts';
import type { Meter } from '../ports/meter.ts';
import { StoreError } from '../ports/store-error.ts';
import type { AuditLog, Telemetry } from '../ports/telemetry.ts';

/** Bounds the lines that wait for a slow reader. */
const BUFFER_BYTES_MAX = 4 * 2 ** 20;
const FLUSH_MS_MAX = 1_000;
const REPEAT_MS = 60_000;
const CONDITIONS_MAX = 1_000;

export interface ServerLog {
  readonly telemetry: Telemetry;
  readonly audit: AuditLog;
  /** Waits briefly for the lines that are not written yet. */
  flush(): Promise<void>;
}

export function createServerLog(
  output: Writable,
  { meter, clock }: { readonly meter: Meter; readonly clock: Pick<Clock, 'alarm'> },
): ServerLog {
  const dropped = meter.counter({
    name: 'varve_log_lines_dropped_total',
    help: 'Log and audit lines that could not be written.',
  });
  // Each write's callback gets its error.
  output.on('error', () => {});
  const write = (line: string): void => {
    if (output.writableLength > BUFFER_BYTES_MAX) dropped.add(1);
    else output.write(printableLines(line), (error) => error && dropped.add(1));
  };
  const log = pino({ name: 'varve' }, { write });
  const info = (event: string, details: Details): void => log.info({ event, ...details });
  const lines: Telemetry = {
    info,
    error: (event, { error, ...details }) => log.error({ event, err: error, ...details }),
    warn: (event, details) => log.warn({ event, ...details }),
  };
  return {
    telemetry: withoutRepeats(lines, clock),
    audit: info,
    async flush() {
      const written = new Promise((resolve) => output.write('', resolve));
      await Promise.race([written, setTimeout(FLUSH_MS_MAX, undefined, { ref: false })]);
    },
  };
}

type Details = Parameters<Telemetry['error']>[1];

/** A failing store fails every request, so it is logged when it begins, once a minute with a count, and when it ends. */
function withoutRepeats(lines: Telemetry, clock: Pick<Clock, 'alarm'>): Telemetry {
  const lasting = new Map<string, { repeats: number; latest: Details }>();
  const review = (key: string, event: string, hasRepeated: boolean): void => {
    const seen = lasting.get(key);
    if (seen?.repeats) {
      lines.error(event, { ...seen.latest, repeats: seen.repeats });
      seen.repeats = 0;
      clock.alarm(REPEAT_MS, () => review(key, event, true));
      return;
    }
    lasting.delete(key);
    if (hasRepeated) lines.warn('failures_ended', { of: event });
  };
  return {
    ...lines,
    error(event, details) {
      const key = conditionOf(event, details['error']);
      const seen = key === undefined ? undefined : lasting.get(key);
      if (seen) {
        seen.repeats++;
        seen.latest = details;
        return;
      }
      lines.error(event, details);
      if (key === undefined || lasting.size >= CONDITIONS_MAX) return;
      lasting.set(key, { repeats: 0, latest: details });
      clock.alarm(REPEAT_MS, () => review(key, event, false));
    },
  };
}

/** Undefined for any other error, whose request id is needed to find it. Each damaged record is its own condition. */
function conditionOf(event: string, error: unknown): string | undefined {
  if (!(error instanceof StoreError)) return undefined;
  const { kind, isDiskFull, message } = error;
  return `${event} ${kind} ${kind === 'corrupt' ? message : isDiskFull}`;
}
