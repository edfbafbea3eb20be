/** Kept messages, in terms of their source (SPEC DL27, DL28). */
import type {
  Client,
  DelayedSelection,
  DeliveredMessage,
  HandlerError,
  KeptCount,
  QueueInfo,
} from '../client/connect.ts';
import { type KeepingSource, keepingName, keepingSourceOf } from '../core/dead-letters/keeping.ts';
import { isKeepingName, type StreamName } from '../core/log/ids.ts';
import { asFields } from '../wire/fields.ts';
import type { CommandWords } from './command-line.ts';
import type { Finding, Remedy } from './diagnosis.ts';
import { loadEach, optional } from './loading.ts';
import { bytes, plural } from './units.ts';

export interface KeptOwner {
  readonly kind: 'queue' | 'stream' | 'exchange';
  readonly name: string;
  /** The commands that list the messages. A stream has one for each group. */
  readonly commands: readonly CommandWords[];
}

/** A keeping queue without a limit fails `varve status --check` from this size on. */
const GROWN_BYTES = 2 ** 30;

export function keptTotal(kept: readonly KeptCount[] = []): number {
  return kept.reduce((total, { messages }) => total + messages, 0);
}

/** For the console, which does not import `core`. */
export function isKeepingQueue(name: string): boolean {
  return isKeepingName(name);
}

/** For a keeping queue with messages. Reads the letters of a stream, to name their groups. */
export async function loadKeptOwner(client: Client, queue: string): Promise<KeptOwner> {
  const { kind, name } = keepingSourceOf(queue as StreamName);
  if (kind === 'exchange')
    return { kind, name, commands: [{ action: 'exchanges dead', names: [name] }] };
  if (await optional(client.queue(name).describe()).catch(() => true))
    return { kind: 'queue', name, commands: [{ action: 'queues dead', names: [name] }] };
  const { groups = [] } =
    (await client
      .queue(queue)
      .errors()
      .catch(() => undefined)) ?? {};
  const commands = await loadEach(groups, undefined, async ({ group }) => {
    const info = await client
      .group({ stream: name, name: group })
      .info()
      .catch(() => undefined);
    // The letters of a deleted group remain.
    return info?.kept ? { action: 'groups dead', names: [name, group] } : undefined;
  });
  const all = { action: 'queues get', names: [queue], flags: ['--max', '10'] };
  const isCovered = commands.length > 0 && commands.length === groups.length;
  return { kind, name, commands: isCovered ? commands : [...commands, all] };
}

/** Kept messages wait for a person, so their age and their lack of workers are no problem. */
export function diagnoseKept(keeping: QueueInfo, { commands }: KeptOwner): Finding[] {
  const { name, depth, retained_bytes: size, effective_settings: settings } = keeping;
  const text = plural(depth, 'kept message');
  const isLimited = ['max_length', 'max_length_bytes', 'message_ttl'].some(
    (setting) => (settings[setting]?.value ?? null) !== null,
  );
  const isGrown = !isLimited && size >= GROWN_BYTES;
  const limit: Remedy = {
    text: 'Limit their size, which drops the oldest',
    command: { action: 'queues update', names: [name], flags: ['--max-length-bytes', '1GiB'] },
    removesMessages: true,
  };
  const remedies = [
    ...commands.map((command) => ({ text: 'List them', command })),
    ...(isGrown ? [limit] : []),
  ];
  const advice = `has ${text} (${bytes(size)}) that no destination took${isGrown ? ', and nothing limits their size' : ''}`;
  return [{ tone: isGrown ? 'bad' : 'warn', text, advice, remedies, isFailure: true }];
}

/** The kept messages that a deletion would erase. Undefined if they could not be counted. */
export async function countKept(client: Client, of: DelayedSelection): Promise<number | undefined> {
  try {
    const counts = await loadEach(await sourcesOf(client, of), undefined, (source) =>
      countErased(client, keepingName(source)),
    );
    return counts.reduce((sum, count) => sum + count, 0);
  } catch {
    return undefined;
  }
}

/** The sentence for the question before a purge or a deletion. Empty if there are certainly none. */
export function keptNote(total: number | undefined, action: 'purge' | 'deletion'): string {
  const fate = action === 'purge' ? 'will stay' : 'will be erased too';
  if (total === undefined) return `Kept messages were not counted; any ${fate}.`;
  return total === 0 ? '' : `${plural(total, 'kept message')} ${fate}.`;
}

async function sourcesOf(
  client: Client,
  { queue, stream = queue, exchange, superStream }: DelayedSelection,
): Promise<readonly KeepingSource[]> {
  if (exchange !== undefined) return [{ kind: 'exchange', name: exchange }];
  if (superStream === undefined)
    return stream === undefined ? [] : [{ kind: 'stream', name: stream }];
  const { partitions } = await client.superStream(superStream).describe();
  return partitions.map(({ stream: name }) => ({ kind: 'stream', name }));
}

/** Includes the messages that have died again in the keeping queue. */
async function countErased(client: Client, queue: string): Promise<number> {
  const info = await client
    .queue(queue)
    .describe()
    .catch((error) => (error.status === 404 ? undefined : Promise.reject(error)));
  if (info === undefined) return 0;
  const [further] = info.kept ?? [];
  return info.depth + (further ? await countErased(client, further.queue) : 0);
}

export interface KeptFailure {
  /** In the group's stream, or else in the keeping queue. */
  readonly offset: number;
  /** Where it died. */
  readonly source: string | undefined;
  readonly reason: string;
  readonly error?: HandlerError;
  readonly failed_at: number;
}

/** Why a message was kept. An exchange has no part in the deaths that its messages may have had. */
export function keptFailureOf(
  { headers, offset, timestamp }: DeliveredMessage,
  kind: 'queue' | 'group' | 'exchange',
): KeptFailure {
  const deaths = kind === 'exchange' ? undefined : headers['x-death'];
  const death = asFields(Array.isArray(deaths) ? deaths[0] : undefined);
  const text = (value: unknown): string | undefined =>
    typeof value === 'string' ? value : undefined;
  const [type, message] = [text(death['error-type']), text(death['error-message'])];
  return {
    offset: Number(death['offset'] ?? offset),
    source: text(death['queue']),
    reason: text(death['error'] ?? death['reason'] ?? headers['x-mqtt-error']) ?? 'unroutable',
    ...((type || message) && { error: { ...(type && { type }), ...(message && { message }) } }),
    failed_at: timestamp,
  };
}
