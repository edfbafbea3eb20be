/** Records that an operator has accepted the losses of some streams (SPEC AR14). */
import { quote } from '../../core/quote.ts';
import { forEachAtOnce } from './at-once.ts';
import { History, type LossDetails } from './history.ts';
import { withJournal } from './journal.ts';
import { requireManifests } from './manifests.ts';
import type { ArchiveStore } from './stored-files.ts';
import { streamMatcher } from './stream-pattern.ts';

interface AcceptOptions {
  readonly store: ArchiveStore;
  readonly pattern: string;
  /** Throws unless the user agrees. */
  confirm(losses: readonly LossDetails[]): Promise<void>;
}

/** Accepts only the losses that `confirm` was shown, and returns them. */
export async function acceptLoss({
  store,
  pattern,
  confirm,
}: AcceptOptions): Promise<LossDetails[]> {
  const through = await requireManifests(store);
  const losses = await openLosses(store, pattern, through);
  if (losses.length === 0)
    throw new Error(`no stream that matches ${quote(pattern)} has a loss to accept`);
  await confirm(losses);
  const byStream = Map.groupBy(losses, ({ stream_id: id }) => id);
  await withJournal(store, async (journal) => {
    for (const stream of journal.state.streams) {
      const paths = byStream
        .get(stream.stream_id)
        ?.flatMap((loss) => (loss.kind === 'missing' ? loss.path : []));
      if (paths) journal.recordEvent(stream, { kind: 'accepted', through, missing_files: paths });
    }
    await journal.commit();
  });
  return losses;
}

async function openLosses(
  store: ArchiveStore,
  pattern: string,
  through: number,
): Promise<LossDetails[]> {
  const history = new History(store);
  const matches = streamMatcher(pattern);
  const selected = (id: string) => {
    const stream = history.positions.get(id);
    return stream && matches(stream) ? stream : undefined;
  };
  const missing: LossDetails[] = [];
  await forEachAtOnce(history.files(through), async (file) => {
    const { path, stream_id: id } = file;
    const stream = selected(id);
    if (stream && !file.excuse && (await store.digest(path)) === undefined)
      missing.push({ kind: 'missing', path, stream: stream.name, stream_id: id });
  });
  // An acceptance also covers the losses that an unreadable manifest records.
  const [damage] = history.findings;
  if (damage)
    throw new Error(
      `nothing was accepted, because ${damage.path} is ${damage.problem}; put back the original`,
    );
  const open = history.losses.filter((loss) => loss.status === 'open' && selected(loss.stream_id));
  return [...open.reverse(), ...missing];
}
