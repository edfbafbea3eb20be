/** Opens the configured store with the waker and commit batching that suit it. */

import type { DirectReads } from '../../ports/direct-reads.ts';
import type { Maintenance } from '../../ports/maintenance.ts';
import type { StoreDependencies, StorePorts } from '../../ports/store-ports.ts';
import type { Waker } from '../../ports/waker.ts';
import type { AppendQueueOptions } from '../../services/publish/append-queue.ts';
import { openFolder } from '../../stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../system/local-waker.ts';
import type { StoreConfig } from './store-config.ts';

export interface OpenedStore extends StorePorts {
  readonly waker: Waker;
  readonly lanes: NonNullable<AppendQueueOptions['lanes']>;
  readonly directReads?: DirectReads;
  readonly maintenance: Maintenance;
  close(): Promise<void>;
}

export async function openStore(
  config: StoreConfig,
  dependencies: StoreDependencies,
): Promise<OpenedStore> {
  if (config.kind === 'embedded') return await openEmbedded(config.data, dependencies);

  // Imported lazily, because the AWS SDK takes longer to load than the rest of the server.
  const { openAws } = await import('../../stores/aws/open-aws.ts');
  const { requireResources } = await import('../../stores/aws/sdk/store-resources.ts');
  const store = openAws(config, dependencies);
  try {
    await requireResources(store.probes, config, dependencies.clock);
  } catch (error) {
    await store.close();
    throw error;
  }
  return { ...store, lanes: 'stream' };
}

async function openEmbedded(
  folder: string,
  { clock, meter, telemetry, maintainEveryMs, pauseMsMax }: StoreDependencies,
): Promise<OpenedStore> {
  const store = await openFolder({ folder, clock, meter, telemetry, maintainEveryMs, pauseMsMax });
  return { ...store, waker: createLocalWaker(), lanes: 'one' };
}
