/** Stores the commit of an HTTP reader, unless it belongs to another history or selection (SPEC C12, C14, C15). */
import {
  generationAfterRestore,
  isOtherSelection,
  type StoredOffset,
} from '../../core/consumers/stored-offset.ts';
import type { ConsumerName, StreamName } from '../../core/log/ids.ts';
import { isTimeAsOffset } from '../../core/log/position-warnings.ts';
import type { Source } from '../../core/log/source-id.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { shellWord } from '../../core/quote.ts';
import type { Components } from '../components.ts';
import { LogError } from '../shared/log-error.ts';
import { loadStream } from '../streams/load-stream.ts';
import {
  findMissedRestore,
  type MissedRestore,
  type Rollback,
  rollbackOf,
} from '../streams/missed-restore.ts';
import {
  beyond,
  type ConsumerDescription,
  consumerRewound,
  describeConsumer,
  loadOffset,
  type SaveOffsetRequest,
  storeOffset,
} from './stored-offsets.ts';

/** What a cursor states, or as much of it as came with a number. */
export interface Commit
  extends Pick<SaveOffsetRequest, 'next' | 'generation' | 'selection' | 'input'> {
  readonly source: Source | undefined;
}

interface ConsumerPlace {
  readonly stream: StreamName;
  readonly name: ConsumerName;
}

interface CommitRequest extends ConsumerPlace {
  readonly commit: Commit;
}

export interface CommitOutcome {
  /** The offset that is stored afterwards. */
  readonly stored: StoredOffset;
  /** The commit is from before a rewind, and was ignored. */
  readonly isStale: boolean;
}

export async function acknowledge(
  components: Components,
  request: CommitRequest,
): Promise<ConsumerDescription & { readonly rollback: Rollback | undefined }> {
  const { stream, name, commit } = request;
  const state = await loadStream(components, stream);
  const missed = await checkHistory(components, state, request);
  const { stored, isStale } = await commitOffset(components, state, { ...request, missed });
  if (isStale) throw consumerRewound(name, stored);
  const rollback = rollbackOf(commit.next, missed);
  return { ...describeConsumer(state, { name, stored }), rollback };
}

/** Finds the restore that the commit predates. Throws if the stream has one and the commit cannot tell. */
export async function checkHistory(
  { log }: Components,
  state: StreamState,
  { stream, commit: { next, source, input } }: CommitRequest,
): Promise<MissedRestore | undefined> {
  if (isTimeAsOffset(next, state.next)) throw beyond(input, state.next);
  if (source === undefined && state.restores?.some(({ movesReaders }) => movesReaders))
    throw cursorRequired(input, `stream ${JSON.stringify(stream)} was restored`, 'source id');
  return await findMissedRestore(log, state, { stream, next, source });
}

/** `missed` is the result of {@link checkHistory}. */
export async function commitOffset(
  components: Components,
  state: StreamState,
  request: CommitRequest & { readonly missed: MissedRestore | undefined },
): Promise<CommitOutcome> {
  const { stream, name, commit } = request;
  // Generation 0 is stale after any rewind, and only then.
  const { next, generation = 0 } = await cappedAtRestore(components, state, request);
  const { selection, input } = commit;
  const change = { stream, name, kind: 'advance', next, generation, selection, input } as const;
  const { kind, stored } = await storeOffset(components, state, change);
  if (kind === 'mismatch') throw selectionMismatch(request, stored);
  if (kind === 'stale' && commit.generation === undefined)
    throw cursorRequired(input, `consumer ${JSON.stringify(name)} was rewound`, 'generation');
  return { stored, isStale: kind === 'stale' };
}

/** A commit from before a restore stores at most the restore point. */
async function cappedAtRestore(
  components: Components,
  state: StreamState,
  { name, commit, missed }: CommitRequest & { readonly missed: MissedRestore | undefined },
): Promise<Pick<Commit, 'next' | 'generation'>> {
  if (missed === undefined) return commit;
  const stored = await loadOffset(components, state, name);
  return {
    next: Math.min(commit.next, missed.point),
    generation: generationAfterRestore(commit.generation, stored, missed),
  };
}

export function requireSelection(
  place: ConsumerPlace,
  stored: StoredOffset,
  selection: number | undefined,
): void {
  if (isOtherSelection(stored, selection)) throw selectionMismatch(place, stored);
}

function selectionMismatch({ stream, name }: ConsumerPlace, { next }: StoredOffset): LogError {
  const seek = `varve consumers seek ${shellWord(stream)} ${shellWord(name)} ${next}`;
  return new LogError(
    `consumer ${JSON.stringify(name)} reached offset ${next} with another key or filter, so this read could skip messages; give each key and filter its own consumer, or continue with the new ones after: ${seek}`,
    { code: 'selection_mismatch', details: { consumer: name, next } },
  );
}

function cursorRequired({ field }: Commit['input'], cause: string, lacking: string): LogError {
  return new LogError(
    `${cause}, so an offset without its ${lacking} could skip messages, and was not stored; read from the consumer's stored offset and commit that page's cursor, or set the offset with a seek`,
    { code: 'cursor_required', details: { field } },
  );
}
