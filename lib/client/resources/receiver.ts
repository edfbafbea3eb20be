/** The consuming methods that groups and queues share. */

import { Handlers } from '../push/handlers.ts';
import type { PushSource } from '../push/pushed-call.ts';
import type { Gap } from '../read/page.ts';
import { type Reading, reading } from '../read/reading.ts';
import { normalize, rejectNull } from '../shared/options.ts';
import { checkClaimed, type Schema, validMessages } from '../shared/schema.ts';
import { type Claim, HeldClaim } from '../work/claim.ts';
import type { TimeoutOption } from '../work/handler-timeout.ts';
import { type ClaimOptions, leave, Member, type MemberOptions } from '../work/member.ts';
import { drawName, receive, termsOfClaim, warnOfGap } from '../work/receive.ts';
import { type Handler, type HandlerOptions, rejectFailureSetting } from '../work/work.ts';
import { type StopOptions, WorkStop } from '../work/work-stop.ts';
import { askGroup, type GroupPlace } from './group-request.ts';
import { parseTerms, type Terms } from './group-settings.ts';

export interface ReceiveOptions
  extends Pick<ClaimOptions, 'max' | 'keepsOrder' | 'lease' | 'onGap' | 'signal'> {
  /** Required in `single_active` mode. */
  readonly member?: string;
  /** How long to wait for the first message: 0 by default, 20 at most. */
  readonly waitSeconds?: number;
  /** Repeating an id returns the same claim. Random by default. */
  readonly requestId?: string;
}

export class Receiver<Payload = unknown> extends Handlers<Payload> {
  readonly #context: GroupPlace;
  /** Cached by `receive`. */
  protected terms: Terms | undefined;

  constructor(context: GroupPlace & Pick<PushSource, 'isSuperStream'>, schema?: Schema) {
    super(context, schema);
    this.#context = context;
  }

  /**
   * Calls the handler at least once per message and nacks the message if it throws. On abort, finishes and acknowledges
   * started messages, and releases the rest with their delivery counts unchanged.
   */
  async work(
    handler: Handler<Payload>,
    options: MemberOptions & HandlerOptions & StopOptions & TimeoutOption = {},
  ): Promise<void> {
    const validating = this.validating(handler, 'work');
    const settings = normalize.work(options);
    rejectFailureSetting(settings.onFailure);
    const stop = new WorkStop(this.#context.retrying.timer, settings);
    const { polling } = this.#context;
    // Only a receive that does not wait can report that nothing is available.
    const place =
      stop.watchesIdle && polling
        ? { ...this.#context, polling: { ...polling, isShort: () => true } }
        : this.#context;
    try {
      await new Member(place, { ...settings, keepsOrder: true, signal: stop.signal }).work(
        validating,
        settings,
        stop,
      );
    } finally {
      stop.now();
    }
  }

  /**
   * Yields claims until the signal aborts. Requesting the next claim acknowledges the previous one, except for nacked
   * messages; breaking out of the loop does not.
   */
  claims(options: ClaimOptions = {}): Reading<Claim<Payload>> {
    return reading(normalize.claims(options), (bound) =>
      this.#validClaims(new Member(this.#context, bound).claims()),
    );
  }

  /** Receives one claim, which must be settled before its lease expires. Undefined if no message is available. With a schema, it omits the invalid messages. */
  async receive(options: ReceiveOptions = {}): Promise<Claim<Payload> | undefined> {
    this.terms ??= await askGroup(
      this.#context,
      { method: 'GET', signal: rejectNull(options).signal },
      parseTerms,
    );
    const terms = this.terms;
    const {
      member,
      max,
      keepsOrder,
      waitSeconds = 0,
      signal,
      lease,
      onGap = (gap: Gap) => warnOfGap(this.#context, gap),
      requestId = drawName(this.#context.retrying),
    } = normalize.receive(options);
    const requested = {
      member,
      max,
      waitSeconds,
      signal,
      requestId,
      lease,
      keepsOrder: terms.isStreamOrdered && keepsOrder,
    };
    const received = await receive(this.#context, requested);
    const { token, messages, gap } = received;
    if (gap !== undefined) onGap(gap);
    if (token === undefined) return undefined;
    const current = termsOfClaim(received, terms);
    // An update may have cleared the cache meanwhile.
    if (this.terms === terms) this.terms = current;
    return await this.#valid(new HeldClaim(this.#context, { token, messages }, current));
  }

  /** Releases the member's messages for immediate redelivery. A group does not count that as a failure. */
  leave(member: string): Promise<void> {
    return leave(this.#context, member);
  }

  async #valid(claim: HeldClaim): Promise<Claim<Payload>> {
    const { schema } = this;
    const valid = schema
      ? await validMessages(claim, (one) => checkClaimed(schema, one, this.#context))
      : claim;
    return valid as Claim<Payload>;
  }

  async *#validClaims(
    claims: AsyncIterable<HeldClaim>,
  ): AsyncGenerator<Claim<Payload>, void, void> {
    for await (const claim of claims) {
      const valid = await this.#valid(claim);
      if (valid.messages.length > 0) yield valid;
    }
  }
}
