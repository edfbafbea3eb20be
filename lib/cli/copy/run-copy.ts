/** Finds where a copy stands, and moves the remaining messages (SPEC CP1-CP3). */
import type { Stream, StreamInfo } from '../../client/connect.ts';
import type { Message } from '../../client/shared/message.ts';
import { systemTimer } from '../../client/shared/timer.ts';
import { lasting, RETRY_DEFAULTS, type Retrying, retried } from '../../client/transport/retry.ts';
import { plural } from '../../core/plural.ts';
import { quote } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { isRelativeStart } from '../../wire/relative-start.ts';
import type { Context } from '../shared/context.ts';
import { batchesOf, earlierSources } from './copied-message.ts';
import { holdWarning, otherCopyWarning } from './copy-warnings.ts';
import { CopyWriter } from './copy-writer.ts';
import { type DeduplicationPlan, planDeduplication } from './deduplication.ts';
import {
  type Destination,
  type DestinationOptions,
  loadRecords,
  openDestination,
} from './destination.ts';
import { explainDestination } from './destination-service.ts';
import {
  copyIdOf,
  latestRecord,
  type Origin,
  originOf,
  publisherOf,
  type Records,
  reachedBy,
  type Selection,
} from './progress.ts';
import { checkedPages, currentOrigin, requireOrigin, resolveStart } from './source.ts';

/** A wrong address fails within a second, and a longer outage is reported. */
const QUIET_ATTEMPTS = 3;

interface CopyRequest extends DestinationOptions {
  readonly source: { readonly context: Context; readonly name: string };
  readonly target: { readonly context: Context; readonly name: string };
  readonly selection: Selection;
  readonly name?: string;
  readonly follow?: boolean;
  readonly deduplicate?: boolean;
  /** Whether messages that came from the destination are stored there again. */
  readonly copyBack?: boolean;
  readonly signal: AbortSignal;
}

export interface CopyProgress {
  /** By this run. */
  readonly copied: number;
  readonly duplicates: number;
  /** The source offset that the copy has reached. */
  readonly next: number;
  readonly source_next: number;
}

interface CopyPlan {
  readonly copyId: string;
  readonly destination: Destination;
  readonly records: Records;
  readonly keepsDuplicates: boolean;
  readonly origin: Origin;
  readonly from: number;
  readonly sourceNext: number;
  readonly warnings: readonly string[];
}

/** Yields after each page, and when a following copy is interrupted. */
export async function* runCopy(request: CopyRequest): AsyncGenerator<CopyProgress> {
  const { source, target, signal, follow = false } = request;
  const limited = retryingOf(target.context, RETRY_DEFAULTS.attempts);
  const retrying = follow ? lasting(limited, signal) : limited;
  const stream = sourceOf(request, retrying.policy.attempts);
  const plan = await planCopy(stream, request);
  const { copyId, destination, records, keepsDuplicates } = plan;
  const warnings = new Set<string>();
  const warn = (message: string): void => {
    if (!warnings.has(message)) source.context.warn(`warning: ${message}`);
    warnings.add(message);
  };
  for (const message of plan.warnings) warn(message);
  const writer = new CopyWriter(destination, {
    copyId,
    records,
    keepsDuplicates,
    warn,
    attempt: (work) => retried(retrying, signal, work),
  });
  let position: Position = { next: plan.from, end: plan.sourceNext };
  try {
    for await (position of copyPages(stream, { request, plan, writer }))
      yield progressOf(writer, position);
  } catch (error) {
    if (writer.unanswered > 0)
      warn(
        `the destination may have stored or skipped ${plural(writer.unanswered, 'further message')}, which no run counts; another run stores none twice`,
      );
    if (follow && signal.aborted) {
      yield progressOf(writer, position);
      return;
    }
    // No summary follows a failure, and the next run counts only its own.
    const { duplicates } = writer.totals;
    if (duplicates > 0) warn(`the destination has skipped ${plural(duplicates, 'duplicate')}`);
    throw error;
  }
}

/** The source's offsets after the last complete page. */
interface Position {
  readonly next: number;
  readonly end: number;
}

function progressOf(writer: CopyWriter, { next, end }: Position): CopyProgress {
  const { stored: copied, duplicates } = writer.totals;
  return {
    copied,
    duplicates,
    next: Math.max(next, writer.next),
    source_next: Math.max(end, writer.next),
  };
}

interface CopyRun {
  readonly request: CopyRequest;
  readonly plan: CopyPlan;
  readonly writer: CopyWriter;
}

async function* copyPages(
  stream: Stream,
  { request, plan, writer }: CopyRun,
): AsyncGenerator<Position> {
  const { source, target, selection, signal, follow = false } = request;
  const { copyId, destination, records, from } = plan;
  const explain = (error: unknown): never => explainDestination(error, target.context);
  let isStartMoving =
    selection.newest !== undefined || isRelativeStart(String(selection.from ?? 'first'), false);
  for await (const { page, origin, end } of checkedPages(stream, {
    origin: plan.origin,
    selection: { ...selection, from },
    reached: reachedBy(records),
    follow,
    signal,
  })) {
    const publisher = publisherOf(copyId, origin);
    const copyable = request.copyBack ? page : untilLoop(page, destination);
    for (const batch of batchesOf(copyable.messages, { copyId, sourceId: origin.streamId }))
      await writer.write(batch, publisher).catch(explain);
    requireNoLoop(copyable);
    // A copy with a limit reads from its start again, to count.
    if (page.next > from && selection.limit === undefined)
      await writer.passOver(page.next - 1, publisher).catch(explain);
    if (isStartMoving && !writer.hasProgress)
      source.context.warn(
        `until a message is copied, another run may start later; to fix the start, use --from ${from}`,
      );
    isStartMoving = false;
    yield { next: page.next, end };
  }
}

/** A follower's endless retries of a position past the end would hide the restore that caused it. */
function sourceOf({ source, follow, signal }: CopyRequest, attempts: number): Stream {
  const finalCode = follow ? 'offset_past_tail' : undefined;
  return source.context.connect(attempts, signal, finalCode).stream(source.name);
}

interface Copyable {
  readonly messages: Iterable<Message>;
  /** The offset of the next message, if that came from the destination. */
  readonly loopOffset?: number;
}

function untilLoop(page: Copyable, { partitions }: Destination): Copyable {
  const ids = new Set(partitions.map(({ stream_id: id }) => id));
  const messages: Message[] = [];
  for (const message of page.messages) {
    if (earlierSources(message).some((id) => ids.has(id)))
      return { messages, loopOffset: message.offset };
    messages.push(message);
  }
  return { messages };
}

/** Skipping would lose a message that the destination has dropped since. */
function requireNoLoop({ loopOffset }: Copyable): void {
  if (loopOffset === undefined) return;
  throw new Error(
    `the message at offset ${loopOffset} was copied from the destination, so two copies could loop forever; start after such messages with --from, or store them there again with --copy-back and without --follow`,
  );
}

async function planCopy(stream: Stream, request: CopyRequest): Promise<CopyPlan> {
  const { target, selection, signal } = request;
  const info = await stream.describe();
  const copyId = copyIdOf(stream.name, selection, request.name);
  const client = target.context.connect(1);
  // A higher id comes from another run of this copy, which has stored the skipped messages.
  target.context.ignoreWarning('publishing_id_out_of_order', 'publishing_id');
  const found = await retried(retryingOf(target.context, QUIET_ATTEMPTS), signal, async () => {
    const destination = await openDestination(client, target.name, request);
    if (destination.partitions.some(({ stream_id: id }) => id === info.stream_id))
      throw new UsageError(
        'cannot copy a stream onto itself or a restored backup of it; name another destination, or add --to-url or --super-stream',
      );
    const deduplication: DeduplicationPlan = request.deduplicate
      ? { keepsDuplicates: false }
      : await planDeduplication(info, destination);
    const loaded = await loadRecords(destination, copyId, request.assumeNew);
    return { destination, deduplication, ...loaded };
  }).catch((error) => explainDestination(error, target.context));
  const { destination, records, publishers, deduplication } = found;
  const { keepsDuplicates } = deduplication;
  const isNew = !records.some(Boolean);
  const start = await startOf(stream, { info, records, selection });
  const warnings = [
    start.from > info.next ? await checkStart(stream, start.from, request) : undefined,
    isNew ? otherCopyWarning(publishers, info, selection) : undefined,
    deduplication.warning,
    await holdWarning(stream, info),
  ].filter((warning) => warning !== undefined);
  return {
    copyId,
    destination,
    records,
    keepsDuplicates,
    warnings,
    sourceNext: info.next,
    ...start,
  };
}

interface StartInput {
  readonly info: StreamInfo;
  readonly records: Records;
  readonly selection: Selection;
}

async function startOf(
  stream: Stream,
  { info, records, selection }: StartInput,
): Promise<Pick<CopyPlan, 'origin' | 'from'>> {
  const earlier = latestRecord(records);
  if (earlier === undefined) {
    const from = await resolveStart(stream, selection);
    const origin = {
      ...currentOrigin(info),
      ...(selection.limit !== undefined && { start: from }),
    };
    return { origin, from };
  }
  const reached = reachedBy(records);
  const origin = requireOrigin(info, originOf(earlier.name), reached);
  return { origin, from: origin.start ?? reached.complete };
}

/** A read past the end is retried, which suits only a following copy. Returns its warning. */
async function checkStart(
  stream: Stream,
  from: number,
  { selection, follow }: CopyRequest,
): Promise<string | undefined> {
  // The source may have grown since its first description.
  const { name, next } = await stream.describe();
  if (from <= next) return undefined;
  const end = `the end of the source ${quote(name)}, whose next offset is ${next}`;
  if (follow) return `offset ${from} is past ${end}; the copy waits for it`;
  if (from === selection.from)
    throw new UsageError(
      `--from ${from} is past ${end}; give a lower offset, or add --follow to wait`,
    );
  throw new Error(
    `this copy has reached offset ${from}, which is past ${end}: the source has lost messages; start a separate copy with --from ${next}`,
  );
}

function retryingOf(context: Context, attempts: number): Retrying {
  return {
    policy: { ...RETRY_DEFAULTS, attempts },
    timer: systemTimer,
    random: Math.random,
    onRetry({ error, failures }) {
      if (failures === QUIET_ATTEMPTS) context.warn(`destination: ${error.message}; retrying`);
    },
  };
}
