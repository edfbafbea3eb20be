/** Opens and reopens each store for the contract. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Catalog } from '../../lib/ports/catalog.ts';
import type { LogStore } from '../../lib/ports/log-store.ts';
import type { Maintenance } from '../../lib/ports/maintenance.ts';
import type { StorePorts } from '../../lib/ports/store-ports.ts';
import { openFolder, openMemory } from '../../lib/stores/embedded/embedded-store.ts';
import { createManualClock, type ManualClock } from '../support/manual-clock.ts';
import { createReferenceStore } from './reference-store.ts';

export interface Ports {
  readonly log: LogStore;
  readonly catalog: Catalog;
}

export interface StoreUnderTest extends StorePorts {
  /** Present if the store defers work. */
  readonly maintenance?: Maintenance;
  /** The maintenance clock, if tests can advance it. Otherwise no message ages. */
  readonly clock?: ManualClock;
  /** Closes the store and reopens the same storage. Absent without persistence. */
  readonly restart?: () => Promise<StoreUnderTest>;
  close(): Promise<void>;
}

/** Turns logged background errors into test failures. */
const telemetry = {
  error(event: string, details: object) {
    throw new Error(event, { cause: details });
  },
};

export type OpenStore = () => Promise<StoreUnderTest>;

export async function openReferenceUnderTest(): Promise<StoreUnderTest> {
  // The contract sets no policy, but a keeping queue looks for one.
  return { ...createReferenceStore(), policies: { load: async () => ({ policies: [] }) } };
}

export async function openMemoryUnderTest(): Promise<StoreUnderTest> {
  return openMemory({ clock: createManualClock(0), telemetry });
}

export async function openFolderUnderTest(writer: 'worker' | 'inline'): Promise<StoreUnderTest> {
  const folder = mkdtempSync(join(tmpdir(), 'varve-'));
  const open = async (): Promise<StoreUnderTest> => {
    const store = await openFolder({
      folder,
      writer,
      clock: createManualClock(0),
      telemetry,
      packing: { segmentBytesMin: 0, pieceBytes: 500 },
    });
    return {
      ...store,
      restart: async () => {
        await store.close();
        return open();
      },
      close: async () => {
        await store.close();
        rmSync(folder, { recursive: true });
      },
    };
  };
  return open();
}
