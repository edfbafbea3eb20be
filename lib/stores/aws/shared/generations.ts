/**
 * Keeps a write that arrives late from undoing a later request (PROTOCOL R33). A resource's *marker* has `g`, its
 * generation. It is a separate item, so it outlives a deletion, and no reader of the resource sees it.
 */
import { StoreError, unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexOf, hexValue, textValue } from './attribute.ts';
import type {
  Attribute,
  Expression,
  ItemKey,
  PutRequest,
  Table,
  TransactionResult,
  TransactionStep,
  WriteResult,
} from './table.ts';
import { markerKey } from './table-key.ts';
import { writtenKeys } from './transaction-visibility.ts';

/** Every conflict means that another request on the resource has succeeded. */
const ATTEMPTS_MAX = 64;
/** The SDK layer has already resent each of them several times. */
const CANCELLATIONS_MAX = 2;
/** After a longer stall, a missing marker no longer proves that the write did not apply. */
const STALL_MS_MAX = 12 * 3_600_000;

export type GenerationContext = Pick<AwsContext, 'table' | 'layout' | 'clock' | 'random'>;

type SingleWrite = Exclude<TransactionStep, { kind: 'check' }>;

/**
 * Returns a context whose transactions also advance the generation of a resource, which is identified by the key of the
 * item that has its name. That takes one of the 100 steps. Results describe only the caller's steps.
 */
export function underGeneration<Context extends GenerationContext>(
  context: Context,
  resource: ItemKey,
): Context {
  const transact: Table['transact'] = async (steps, token) =>
    await transactWithMarker(context, markerKey(resource), { steps, token });
  return { ...context, table: { ...context.table, transact } };
}

/**
 * {@link underGeneration} for one item. Only a conflict is sure to return the item.
 */
export async function writeUnderGeneration(
  context: GenerationContext,
  resource: ItemKey,
  step: SingleWrite,
): Promise<WriteResult> {
  const transaction = { steps: [step], token: context.random.hex128() };
  const result = await transactWithMarker(context, markerKey(resource), transaction);
  const item = result.kind === 'conflict' ? result.steps[0]?.item : undefined;
  return { kind: result.kind, ...(item && { item }) };
}

interface Transaction {
  readonly steps: readonly TransactionStep[];
  readonly token: string;
}

interface Advance {
  readonly marker: ItemKey;
  /** Undefined if there was no marker. */
  readonly read: Attribute | undefined;
  readonly next: string;
}

async function transactWithMarker(
  context: GenerationContext,
  marker: ItemKey,
  { steps, token }: Transaction,
): Promise<TransactionResult> {
  let cancellations = 0;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const read = (await context.table.get(marker))?.['g'];
    const next = context.random.hex128();
    const transaction = { steps, token: attempt === 0 ? token : next };
    const result = await send(context, { marker, read, next }, transaction);
    if (result.kind === 'done') return result;
    if (result.kind === 'conflict') {
      const own = result.steps.slice(0, steps.length);
      if (own.some((step) => step.conditionFailed)) return { kind: 'conflict', steps: own };
    } else if (++cancellations === CANCELLATIONS_MAX)
      throw unavailableError(result.error.message, result.error);
  }
  throw unavailableError('too many concurrent changes to the resource; retry the request');
}

/** `cancelled` means that the transaction had no response, did not apply, and never will. */
async function send(
  context: GenerationContext,
  advance: Advance,
  { steps, token }: Transaction,
): Promise<TransactionResult | { readonly kind: 'cancelled'; readonly error: StoreError }> {
  const { table, clock } = context;
  // Wall-clock time, which also advances while a function instance is frozen.
  const sentMs = clock.nowMs();
  try {
    return await table.transact([...steps, { kind: 'put', ...markerPut(advance) }], token);
  } catch (error) {
    if (!(error instanceof StoreError) || error.sideEffects === 'none') throw error;
    const outcome = await settle(context, advance, steps).catch(unknownIfUnavailable);
    if (outcome === 'applied') return { kind: 'done' };
    if (outcome === 'unknown' || clock.nowMs() - sentMs > STALL_MS_MAX) throw error;
    return { kind: 'cancelled', error };
  }
}

/** Replaces the generation that the transaction needs. The outcome is unknown if another request has done so. */
async function settle(
  { table, random }: GenerationContext,
  advance: Advance,
  steps: readonly TransactionStep[],
): Promise<'applied' | 'cancelled' | 'unknown'> {
  const cancelling = random.hex128();
  const { kind, item } = await table.put(markerPut({ ...advance, next: cancelling }), 'versioned');
  const generation = item && hexOf(item, 'g');
  if (kind === 'done' || generation === cancelling) return 'cancelled';
  // The marker can be visible before the other items (PROTOCOL R20).
  await table.transactGet(writtenKeys(steps));
  return generation === advance.next ? 'applied' : 'unknown';
}

function unknownIfUnavailable(error: unknown): 'unknown' {
  if (error instanceof StoreError) return 'unknown';
  throw error;
}

/** Replaces the whole item, so that its age counts from the start again. */
function markerPut({ marker, read, next }: Advance): PutRequest {
  const item = { k: textValue(marker.k), s: textValue(marker.s), g: hexValue(next) };
  return { item, ...atGeneration(read) };
}

export function atGeneration(read: Attribute | undefined): Expression {
  return read === undefined
    ? { condition: 'attribute_not_exists(#g)' }
    : { condition: '#g = :read', values: { ':read': read } };
}
