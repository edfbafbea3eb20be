/** Finishes the erasures whose rows SQLite has overwritten, without holding up writes for long (SPEC FD50, FD51). */
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import { type Erasure, type ErasureTable, FREE_PAGES } from './erasure-table.ts';

/** Writes wait for a rewrite, which takes about 60 ms of CPU time at this size, and writes the database three times. */
export const REWRITTEN_BYTES_MAX = 8 * 1024 * 1024;

export interface EraserDependencies {
  readonly table: Pick<ErasureTable, 'due' | 'usedBytes' | 'hasRoom'>;
  readonly writer: StoreWriter;
  readonly telemetry: Telemetry | undefined;
}

/** Erasures that wait only for the truncation of the log. */
interface Overwritten {
  readonly erasures: readonly Erasure[];
  readonly isRewritten: boolean;
}

export class Eraser {
  readonly #dependencies: EraserDependencies;
  #overwritten: Overwritten | undefined;

  constructor(dependencies: EraserDependencies) {
    this.#dependencies = dependencies;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { writer, telemetry } = this.#dependencies;
    this.#overwritten ??= await this.#overwrite(signal);
    if (this.#overwritten === undefined) return;
    const { erasures, isRewritten } = this.#overwritten;
    if (!(await writer.call('finishErasure', erasures))) return;
    this.#overwritten = undefined;
    for (const { id } of erasures)
      if (id !== undefined)
        telemetry?.info?.('stream_erased', { stream_id: id, fragments_possible: !isRewritten });
  }

  async #overwrite(signal: AbortSignal): Promise<Overwritten | undefined> {
    const { table, writer } = this.#dependencies;
    const erasures = table.due();
    if (erasures.length === 0) return undefined;
    if (erasures.some(({ stream }) => stream === FREE_PAGES))
      while (await writer.call('releaseAllPages')) if (signal.aborted) return undefined;
    const isRewritten = table.usedBytes() <= REWRITTEN_BYTES_MAX && table.hasRoom();
    if (isRewritten) await writer.call('rewrite');
    return { erasures, isRewritten };
  }
}
