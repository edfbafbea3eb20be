/** Chooses the value store of a commit attempt (PROTOCOL R17, R17a). */
import { LAYOUT_OF } from '../../core/layout-features.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { Append } from '../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { loadJournalStore } from './journal-store.ts';
import { loadLegacyStore } from './legacy-store.ts';
import type { ValueStore } from './value-store.ts';

/** `earlier` is the store of the previous attempt with these appends. */
export async function loadValues(
  context: AwsContext,
  stream: CachedStream,
  attempt: { readonly appends: readonly Append[]; readonly earlier: ValueStore | undefined },
): Promise<ValueStore> {
  return (await usesJournal(context, stream, attempt.appends))
    ? await loadJournalStore(context, stream, attempt)
    : await loadLegacyStore(context, stream, attempt.appends);
}

/** A stream that has a journal keeps to it, even if this instance's clock says that the upgrade is still waiting. */
async function usesJournal(
  { layout }: AwsContext,
  { tail, settings }: CachedStream,
  appends: readonly Append[],
): Promise<boolean> {
  if (appends.some(({ idempotency }) => idempotency !== undefined)) return true;
  // Without values, the older store reads and writes nothing.
  if (effectiveSettings(settings).deduplication === null) return false;
  return tail.journal !== undefined || (await layout.writable(LAYOUT_OF.valueJournal));
}
