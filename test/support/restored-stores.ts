/** Stores that can be backed up and restored in process. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { repairTable } from '../../lib/stores/aws/restore/repair-table.ts';
import { openFolder } from '../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../lib/stores/embedded/maintenance/audit-folder.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { START_MS } from './api.ts';
import { createManualClock } from './manual-clock.ts';

/** `open` gives the options of an API on the original store, and `restore` on a restored copy. */
export function tables() {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  return {
    open: async () => ({ store: 'aws', aws }),
    async restore(clock) {
      const copy = { ...aws, table: createMemoryTable() };
      for (const item of aws.table.items()) await copy.table.put({ item }, 'repair');
      const parts = { clock, random: createSystemRandom(), meter: createPrometheusMeter() };
      await Array.fromAsync(repairTable(createAwsContext({ ...copy, ...parts })));
      return { store: 'aws', aws: copy };
    },
  };
}

export function folders(root, copy) {
  const original = join(root, 'original');
  const open = async (clock, folder = original) => {
    const store = await openFolder({ folder, clock, writer: 'inline' });
    return { openStore: () => ({ ...store, waker: createLocalWaker(), lanes: 'stream' }) };
  };
  return {
    open,
    async restore(clock) {
      const folder = join(root, String(clock.nowMs()));
      await copy(original, folder);
      // Only the first start records the restore.
      await (await openFolder({ folder, clock, writer: 'inline' })).close();
      return await open(clock, folder);
    },
  };
}

export async function copyByHand(from, to) {
  cpSync(from, to, { recursive: true });
  const { audit, close } = openFolderAudit(to, createManualClock(START_MS));
  await Array.fromAsync(audit.repair()).finally(close);
}
