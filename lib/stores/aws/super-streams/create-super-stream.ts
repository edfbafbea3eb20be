/**
 * Creates a super stream (PROTOCOL R19): writes a record that reserves the names, creates hidden
 * partitions in batches, then makes them visible with one update. After a crash, an identical
 * request resumes the work or a sweep removes it.
 */

import {
  type Partition,
  partitionsOf,
  superStreamDifference,
} from '../../../core/super-streams/super-stream.ts';
import { StoreError, unavailableError, withPossibleEffects } from '../../../ports/store-error.ts';
import type { SuperStreamCreation, SuperStreamEntry } from '../../../ports/super-streams.ts';
import type { AwsContext } from '../aws-context.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { writeUnderGeneration } from '../shared/generations.ts';
import type { TransactionResult } from '../shared/table.ts';
import { listedSteps } from '../streams/create-stream.ts';
import { ownerOf } from './partition-owner.ts';
import { abandonCreation, finishRemoval, transactWithSweep } from './remove-super-stream.ts';
import {
  decodeSuperStream,
  encodeSuperStream,
  inState,
  type SuperStreamRecord,
  stateChange,
} from './super-stream-item.ts';

const STEPS_PER_PARTITION = 4;
/** A transaction has at most 100 steps, and one checks the record. */
const PARTITIONS_PER_STEP = 24;
const ATTEMPTS_MAX = 8;

export async function createSuperStream(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamCreation> {
  const begun = await beginCreation(context, entry);
  if ('kind' in begun) return begun;
  try {
    return (
      (await createPartitions(context, begun.entry)) ?? (await makeVisible(context, begun.entry))
    );
  } catch (cause) {
    // The names stay reserved, and a retry resumes the creation (SPEC P7).
    throw withPossibleEffects(cause);
  }
}

/** Reserves the names, or joins an identical creation in progress. */
async function beginCreation(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamRecord | SuperStreamCreation> {
  const put = {
    kind: 'put',
    item: encodeSuperStream(entry),
    condition: 'attribute_not_exists(#k)',
  } as const;
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const result = await transactWithSweep(context, entry, put);
    if (result.kind === 'done') return { entry, state: 'creating' };
    const item = result.steps[0]?.item;
    if (item === undefined) continue;
    const found = context.superStreams.seen(decodeSuperStream(item));
    if (found.state === 'live') return { kind: 'exists' };
    if (found.state === 'creating') {
      return superStreamDifference(entry, found.entry) === undefined
        ? found
        : { kind: 'in_progress' };
    }
    const removal = await finishRemoval(context, found.entry);
    if (removal.kind === 'remaining') throw removal.cause;
  }
  throw unavailableError(
    'the super stream is being created and deleted concurrently; retry the request',
  );
}

/** Returns undefined once all partitions exist. */
async function createPartitions(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamCreation | undefined> {
  const all = partitionsOf(entry.name, entry.superStreamId, entry.layout);
  for (let at = 0; at < all.length; at += PARTITIONS_PER_STEP) {
    const outcome = await createBatch(context, entry, all.slice(at, at + PARTITIONS_PER_STEP));
    if (outcome !== undefined) return outcome;
  }
  return undefined;
}

async function createBatch(
  context: AwsContext,
  entry: SuperStreamEntry,
  partitions: readonly Partition[],
): Promise<SuperStreamCreation | undefined> {
  let missing = partitions;
  while (missing.length > 0) {
    const result = await putPartitions(context, entry, missing);
    if (result.kind === 'done') return undefined;
    if (result.steps[0]?.conditionFailed) return await overtaken(context, entry);
    const tails = missing.map((_, at) => result.steps[1 + at * STEPS_PER_PARTITION]);
    const foreign = missing.find((_, at) => {
      const tail = tails[at];
      return tail?.conditionFailed && tail.item && ownerOf(tail.item) !== entry.superStreamId;
    });
    if (foreign !== undefined) {
      await abandonCreation(context, entry);
      return { kind: 'stream_exists', stream: foreign.name };
    }
    // A concurrent identical request created some of them.
    const left = missing.filter((_, at) => !tails[at]?.conditionFailed);
    if (left.length === missing.length) throw conflictError();
    missing = left;
  }
  return undefined;
}

function putPartitions(
  context: AwsContext,
  entry: SuperStreamEntry,
  partitions: readonly Partition[],
): Promise<TransactionResult> {
  const { superStreamId, settings, createdMs } = entry;
  const steps = partitions.flatMap(({ name, streamId }) =>
    listedSteps({ name, streamId, settings, createdMs, superStreamId }),
  );
  const held = { kind: 'check', ...inState(entry, 'creating') } as const;
  return context.table.transact([held, ...steps], transactionToken(context));
}

async function makeVisible(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamCreation> {
  const change = stateChange(entry, { from: 'creating', to: 'live' });
  const result = await writeUnderGeneration(context, change.key, {
    kind: 'update',
    ...change,
  });
  if (result.kind === 'conflict') return await overtaken(context, entry);
  context.superStreams.seen({ entry, state: 'live' });
  return { kind: 'created' };
}

/** A concurrent request completed the creation, or a sweep abandoned it. */
async function overtaken(
  { superStreams }: AwsContext,
  { name, superStreamId: id }: SuperStreamEntry,
): Promise<SuperStreamCreation> {
  const now = await superStreams.record(name);
  const exists = now?.state === 'live' && now.entry.superStreamId === id;
  return { kind: exists ? 'exists' : 'swept' };
}

function conflictError(): StoreError {
  const message = 'could not create the partitions of the super stream; retry the request';
  return new StoreError(message, { kind: 'unavailable', sideEffects: 'possible' });
}
