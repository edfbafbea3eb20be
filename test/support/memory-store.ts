/** Opens either real store implementation on in-memory storage. */
import { createAwsStore } from '../../lib/aws/aws-store.ts';
import { openMemory } from '../../lib/embedded/embedded-store.ts';
import type { OpenedStore } from '../../lib/open-store.ts';
import type { StoreDependencies } from '../../lib/ports/store-ports.ts';
import { createLocalWaker } from '../../lib/process/local-waker.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';

export type StoreKind = 'embedded' | 'aws';

export function openStoreInMemory(kind: StoreKind, parts: StoreDependencies): OpenedStore {
  const waker = createLocalWaker();
  if (kind === 'embedded') return { ...openMemory(parts), waker, lanes: 'one' };

  const [table, objects] = [createMemoryTable(), createMemoryObjects()];
  const { versions: _, ...store } = createAwsStore({ table, objects, ...parts });
  return { ...store, waker, lanes: 'stream', close: async () => {} };
}
