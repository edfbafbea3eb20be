/** A member's copy of the settings of its group or queue, which follows their changes (SPEC LR17). */
import { askGroup, type GroupPlace, ignored } from '../resources/group-request.ts';
import { type Duration, parseTerms, type Terms, withLease } from '../resources/group-settings.ts';
import { termsOfClaim } from './receive.ts';
import type { Received } from './received.ts';

/** The settings are read again when a claim arrives and they are this old. */
const AGE_MS_MAX = 60_000;

interface TermsOptions {
  /** Replaces the setting. */
  readonly lease?: Duration;
  readonly signal: AbortSignal;
}

export class MemberTerms {
  readonly #place: GroupPlace;
  readonly #options: TermsOptions;
  #current: Terms | undefined;
  /** When they were last requested, on the monotonic clock. */
  #readMs = 0;

  constructor(place: GroupPlace, options: TermsOptions) {
    this.#place = place;
    this.#options = options;
  }

  /** Call `load` first. */
  get current(): Terms {
    if (this.#current === undefined) throw new Error('the settings have not been read');
    return this.#current;
  }

  async load(): Promise<Terms> {
    const { signal, lease } = this.#options;
    this.#readMs = this.#nowMs();
    const terms = await askGroup(this.#place, { method: 'GET', signal }, parseTerms);
    this.#current = withLease(terms, lease);
    return this.#current;
  }

  /** Adopts what a claim states. The other settings are read meanwhile, and stay as they are if that fails. */
  ofClaim(received: Received): Terms {
    this.#current = termsOfClaim(received, this.current);
    if (this.#nowMs() - this.#readMs >= AGE_MS_MAX) this.load().catch(ignored);
    return this.#current;
  }

  #nowMs(): number {
    return this.#place.retrying.timer.now?.() ?? 0;
  }
}
