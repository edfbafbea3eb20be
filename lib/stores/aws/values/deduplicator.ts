/**
 * Deduplication for the attempts of one commit: it reads the values and keys that the stream has
 * recorded (PROTOCOL R17, R17a), and remembers which records of an exchange have changed (R18).
 */
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import type { Append } from '../../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { loadJournalStore } from './journal-store.ts';
import { noValues, type ValueStore } from './value-store.ts';

export class Deduplicator {
  readonly #context: AwsContext;
  /** The reads of the previous attempt. `hasSameSpilled` decides whether they still hold. */
  #earlier: ValueStore | undefined;
  readonly #closedClaims = new Set<RecordClaim>();

  constructor(context: AwsContext) {
    this.#context = context;
  }

  /** Chooses the value store for an attempt, and reads the values and keys of the appends from it. */
  async read(stream: CachedStream, appends: readonly Append[]): Promise<ValueStore> {
    const { deduplication } = effectiveSettings(stream.settings);
    if (appends.every(({ idempotency }) => idempotency === undefined) && deduplication === null)
      return noValues(stream, appends);
    const earlier = this.#earlier;
    this.#earlier = await loadJournalStore(this.#context, stream, { appends, earlier });
    return this.#earlier;
  }

  /** Notes claims whose records have changed. Later plans reject their appends. */
  closeClaims(claims: readonly RecordClaim[]): void {
    for (const claim of claims) this.#closedClaims.add(claim);
  }

  isOpen(claim: RecordClaim): boolean {
    return !this.#closedClaims.has(claim);
  }
}
