/** Ties an archive to one copy of one store. On any other, its streams would seem deleted or restored (SPEC AR10, AR24). */
import type { Client } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { quote } from '../../core/quote.ts';
import { withJournal } from './journal.ts';
import { type ArchiveState, requireManifests } from './manifests.ts';
import type { ArchiveStore } from './stored-files.ts';

export async function requireOwnService(client: Client, state: ArchiveState): Promise<void> {
  const copyId = await copyOfOwnStore(client, state);
  if (copyId === undefined) return;
  state.copy_id ??= copyId;
  if (state.copy_id !== copyId)
    throw new Error(
      "this service is another copy of the archive's store, such as a restore, a clone or a backup, so the archive was not changed. If it has replaced the archive's service for good, run varve archive with --adopt once. Otherwise check --url, --stage or VARVE_URL",
    );
}

/** An erasure cannot be undone, so it takes no unknown copy on trust. Only a folder that was never restored has its store's id. */
export async function requireKnownService(client: Client, state: ArchiveState): Promise<void> {
  const isKnown = state.copy_id !== undefined;
  await requireOwnService(client, state);
  if (!isKnown && state.copy_id !== undefined && state.copy_id !== state.store_id)
    throw new Error(
      "nothing was erased, because this archive of 0.12.0 cannot yet tell its service from a clone or a backup. If this is the archive's service, run varve archive with --adopt once. Otherwise check --url, --stage or VARVE_URL",
    );
}

/** Moves the archive to the client's copy of its store. Returns that copy's id. */
export async function adoptService(client: Client, store: ArchiveStore): Promise<string> {
  await requireManifests(store);
  return await withJournal(store, async (journal) => {
    const copyId = await copyOfOwnStore(client, journal.state);
    if (copyId === undefined) throw new Error('--adopt needs a service of 0.13.0 or later');
    journal.state.copy_id = copyId;
    await journal.commit();
    return copyId;
  });
}

/** Throws for an unrelated store. Undefined for a service of 0.12.0. */
async function copyOfOwnStore(client: Client, state: ArchiveState): Promise<string | undefined> {
  const { id, copy_id: copyId } = await client.service.store().catch((error: unknown) => {
    if (!(error instanceof ClientError && error.code === 'not_found')) throw error;
    throw new Error('an archive needs a service of 0.12.0 or later; upgrade it, or check the URL');
  });
  if (id === '')
    throw new Error("this service's table has no id until its maintenance has run; try again then");
  state.store_id ??= id;
  if (state.store_id !== id)
    throw new Error(
      `this archive belongs to another service, so it was not changed; check --url, --stage or VARVE_URL, and give each service its own destination. The archive's store is ${quote(state.store_id)}, and this service's is ${quote(id)}`,
    );
  return copyId;
}
