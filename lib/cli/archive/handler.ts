/** The entry point `varve/archive`: `varve archive` as a scheduled Lambda function (SPEC AR9). */
import process from 'node:process';
import { connect } from '../../client/connect.ts';
import { warnOnConsole } from '../../client/shared/options.ts';
import { plural } from '../../core/plural.ts';
import { requireFunctionNode } from '../../system/function-node.ts';
import { asFields } from '../../wire/fields.ts';
import { type Expiry, parseMaxAge } from './expire-files.ts';
import { openStore } from './open-store.ts';
import { type ArchiveResult, runArchive } from './run-archive.ts';

/** Left for writing what was read: this share of the function's time, up to the maximum. */
const RESERVE_SHARE = 1 / 3;
const RESERVE_MS_MAX = 60_000;

export interface ArchiveOptions {
  /** The names to archive. `*` matches any text. */
  readonly streams: string;
  /** `s3://BUCKET/PREFIX`, or a folder. */
  readonly destination: string;
  /** Removes older files, such as `'1Y'`. A number is in milliseconds. Without it, nothing expires. */
  readonly maxAge?: string | number | undefined;
}

export type ArchiveHandler = (
  event: unknown,
  context: { getRemainingTimeInMillis(): number },
) => Promise<ArchiveResult>;

/** The handler reads from `VARVE_URL`. It stops before the function's timeout, and the next call continues. */
export function archiveHandler(options: ArchiveOptions): ArchiveHandler {
  requireFunctionNode();
  for (const field of ['streams', 'destination'])
    if (typeof asFields(options)[field] !== 'string')
      throw new TypeError(
        `${field} is required and must be a string, as in { streams: 'audit.*', destination: 's3://bucket/audit' }`,
      );
  const expiry = expiryOf(options);
  return async (_event, context) => {
    const leftMs = context.getRemainingTimeInMillis();
    const stop = new AbortController();
    const timer = setTimeout(
      () => stop.abort(new Error('the function ran out of time')),
      leftMs - Math.min(leftMs * RESERVE_SHARE, RESERVE_MS_MAX),
    );
    const { signal } = stop;
    try {
      const client = connect({ onRetry: () => signal.throwIfAborted() });
      const store = await openStore(options.destination, process.env);
      const result = await runArchive({ client, store, pattern: options.streams, signal, expiry });
      for (const warning of result.warnings) warnOnConsole(warning);
      if (!result.complete) warnOnConsole('the archive ran out of time; the next run continues');
      if (result.problems.length > 0) throw new Error(result.problems.join('\n'));
      return result;
    } finally {
      clearTimeout(timer);
    }
  };
}

/** A function cannot prompt, so only the command can accept a loss. */
function expiryOf({ maxAge, destination, streams }: ArchiveOptions): Expiry | undefined {
  if (maxAge === undefined) return undefined;
  const parsed = parseMaxAge(maxAge);
  if (parsed.kind === 'reject') throw new TypeError(`maxAge is invalid: ${parsed.reason}`);
  return {
    maxAgeMs: parsed.ms,
    confirm(age, files) {
      throw new Error(
        `maxAge was not applied, because ${age} would remove ${plural(files, 'file')}; to confirm it, run: varve archive ${destination} --streams '${streams}' --max-age ${age}`,
      );
    },
  };
}
