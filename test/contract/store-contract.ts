/** The behaviour that every store adapter must have. */
import { beforeEach, describe } from 'vitest';
import { describeConsumers } from './consumers/consumer-contract.ts';
import type { Subject } from './contract-steps.ts';
import { describeDelayedExchanges } from './delayed/delayed-exchange-contract.ts';
import { describeReleases } from './delayed/release-contract.ts';
import { describeHolding } from './delayed/timer-contract.ts';
import { describeExchanges } from './exchanges/exchange-contract.ts';
import { describeRecords } from './exchanges/record-contract.ts';
import { describeGroups } from './groups/group-contract.ts';
import { describeCommits } from './publish/commit-contract.ts';
import { describeDeduplication } from './publish/deduplication-contract.ts';
import { describeIdempotency } from './publish/idempotency-contract.ts';
import { describeCacheSizes } from './publish/large-cache-contract.ts';
import { describePublishers } from './publish/publisher-contract.ts';
import { describeReads } from './read/read-contract.ts';
import { describeScans } from './read/scan-contract.ts';
import { describeRetention } from './segments/retention-contract.ts';
import type { OpenStore, StoreUnderTest } from './store-under-test.ts';
import { describeCatalog } from './streams/catalog-contract.ts';
import { describeRemoval } from './streams/removal-contract.ts';
import { describeSuperStreams } from './super-streams/super-stream-contract.ts';

type Part = (subject: Subject) => void;

export const WRITING: readonly Part[] = [
  describeCommits,
  describePublishers,
  describeConsumers,
  describeDeduplication,
  describeCacheSizes,
  describeIdempotency,
];

export const READING: readonly Part[] = [
  describeReads,
  describeScans,
  describeRemoval,
  describeRetention,
  describeCatalog,
];

export const ROUTING: readonly Part[] = [
  describeExchanges,
  describeRecords,
  describeHolding,
  describeReleases,
  describeDelayedExchanges,
  describeSuperStreams,
];

export const DELIVERY: readonly Part[] = [describeGroups];

export interface ContractOptions {
  readonly parts?: readonly Part[];
}

export function describeStoreContract(
  name: string,
  open: OpenStore,
  { parts = [...WRITING, ...READING, ...ROUTING, ...DELIVERY] }: ContractOptions = {},
): void {
  describe(name, () => {
    let store: StoreUnderTest;
    beforeEach(async () => {
      store = await open();
      return () => store.close();
    });

    /** Reopens the same storage. Does nothing for a store without persistence. */
    const restart = async () => {
      if (store.restart !== undefined) store = await store.restart();
    };
    const maintain = async () => {
      await store.maintenance?.run(new AbortController().signal);
    };
    const subject = { ports: () => store, restart, maintain };
    for (const part of parts) part(subject);
  });
}
