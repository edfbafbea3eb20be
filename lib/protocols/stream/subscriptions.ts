/** The subscriptions of one connection: credit, filters, and the turns of single active consumers (SPEC RS10, RS11, RS13). */
import type { MessageFilter } from '../../core/filter/filter.ts';
import { parseConsumerName, type StreamName } from '../../core/log/ids.ts';
import type { Position } from '../../core/log/position.ts';
import type { Candidacy, Seat } from '../../services/consumers/elections.ts';
import {
  type FollowEvent,
  type Following,
  followStream,
} from '../../services/read/follow-stream.ts';
import { partitionNumber } from '../../services/super-streams/keyed-partitions.ts';
import { reportSkipped } from '../sockets/skipped-offsets.ts';
import { encodeDeliver, runsOf } from './chunks.ts';
import type { FieldReader } from './codec/frames.ts';
import { CODE, clientError, KEY, RESPONSE, StreamError } from './codec/protocol.ts';
import { authorizedStream, type ConnectionContext, type Request, validName } from './context.ts';
import { FILTER_HEADER } from './incoming-message.ts';
import { LENIENT_START, readPosition, requirePosition } from './positions.ts';

/** A client that does not answer a ConsumerUpdate would block its whole group. */
const UPDATE_MS_MAX = 60_000;

interface Source {
  readonly id: number;
  readonly stream: StreamName;
  /** The version of the Deliver command. */
  readonly version: number;
  /** Starts where the Subscribe command asked. */
  readonly following: Following;
  follow(position: Position): Promise<Following>;
  /** Sends a ConsumerUpdate, and resolves with the position in the reply. Also resolves when `signal` aborts. */
  update(isActive: boolean, signal: AbortSignal): Promise<Position | undefined>;
}

export class Subscriptions {
  readonly #context: ConnectionContext;
  readonly #byId = new Map<number, Subscription>();
  readonly #ending = new Set<Promise<void>>();
  /** By correlation id. */
  readonly #updates = new Map<number, (position: Position | undefined) => void>();
  #lastCorrelationId = 0;
  #isSilent = false;

  constructor(context: ConnectionContext) {
    this.#context = context;
  }

  get streams(): Set<StreamName> {
    return new Set(this.#byId.values().map(({ stream }) => stream));
  }

  async subscribe({ fields, reply }: Request, version: number): Promise<void> {
    const { components, login, takeTurn } = this.#context;
    const id = fields.uint(1);
    const stream = authorizedStream(login.principal, 'read', fields.text());
    const position = requirePosition(fields);
    const credit = fields.uint(2);
    const properties = fields.properties();
    if (this.#byId.has(id)) throw new StreamError('subscriptionExists', 'the id is in use');
    const filter = filterOf(properties);
    const read = { stream, ...LENIENT_START, ...(filter && { filtering: { filter, takeTurn } }) };
    const following = await followStream(components, { ...read, position });
    const { streamId } = following.metadata;
    const subscription = new Subscription(this.#context, credit, {
      id,
      stream,
      version,
      following,
      follow: (from) => followStream(components, { ...read, position: from, ifStreamId: streamId }),
      update: (isActive, signal) => this.#update(id, isActive, signal),
    });
    if (properties.get('single-active-consumer') === 'true') {
      const name = validName(
        'the property name of a single active consumer',
        parseConsumerName(properties.get('name') ?? ''),
      );
      const partition = await partitionNumber(components, properties.get('super-stream'), stream);
      await subscription.join({ streamId, name, partition });
    }
    this.#byId.set(id, subscription);
    reply();
    if (this.#isSilent) subscription.silence();
    subscription.start();
  }

  async unsubscribe({ fields, reply }: Request): Promise<void> {
    const id = fields.uint(1);
    if (!this.#byId.has(id)) throw new StreamError('noSubscription', 'unknown subscription');
    await this.#end(id);
    reply();
  }

  credit(fields: FieldReader): void {
    const id = fields.uint(1);
    const credit = fields.uint(2);
    const subscription = this.#byId.get(id);
    if (subscription) subscription.addCredit(credit);
    else
      this.#context.transport.send(KEY.credit | RESPONSE, (response) =>
        response.uint(2, CODE.noSubscription).uint(1, id),
      );
  }

  onUpdateReply(fields: FieldReader): void {
    const resolve = this.#updates.get(fields.uint(4));
    const isOk = fields.uint(2) === CODE.ok;
    resolve?.(isOk && fields.remaining > 0 ? readPosition(fields) : undefined);
  }

  drop(stream: StreamName): void {
    for (const [id, subscription] of this.#byId)
      if (subscription.stream === stream) void this.#end(id);
  }

  /** Stops all deliveries for good. */
  silence(): void {
    this.#isSilent = true;
    for (const subscription of this.#byId.values()) subscription.silence();
  }

  async release(): Promise<void> {
    for (const id of this.#byId.keys()) void this.#end(id);
    await Promise.all(this.#ending);
  }

  async #end(id: number): Promise<void> {
    const ending = this.#byId.get(id)?.end();
    if (ending === undefined) return;
    this.#byId.delete(id);
    this.#ending.add(ending);
    await ending;
    this.#ending.delete(ending);
  }

  #update(id: number, isActive: boolean, signal: AbortSignal): Promise<Position | undefined> {
    const { transport, components, fail } = this.#context;
    if (signal.aborted) return Promise.resolve(undefined);
    const { promise, resolve } = Promise.withResolvers<Position | undefined>();
    const correlationId = ++this.#lastCorrelationId;
    const giveUp = () => resolve(undefined);
    const cancelDeadline = components.clock.alarm(UPDATE_MS_MAX, () => {
      const reason = `the client did not answer a ConsumerUpdate within ${UPDATE_MS_MAX / 1_000} s`;
      fail(new StreamError('preconditionFailed', reason), 'consumerUpdate');
    });
    this.#updates.set(correlationId, resolve);
    signal.addEventListener('abort', giveUp);
    transport.send(KEY.consumerUpdate, (fields) =>
      fields.uint(4, correlationId).uint(1, id).uint(1, Number(isActive)),
    );
    return promise.finally(() => {
      cancelDeadline();
      signal.removeEventListener('abort', giveUp);
      this.#updates.delete(correlationId);
    });
  }
}

/** A `value` part also matches one of several values in a header, and the `header` part a value with a comma. */
function filterOf(properties: ReadonlyMap<string, string>): MessageFilter | undefined {
  const texts = [...properties].flatMap(([name, value]) =>
    name.startsWith('filter.') ? value : [],
  );
  if (texts.length === 0) return undefined;
  const values = texts.map((value) => ({ kind: 'value', value }) as const);
  return {
    match: 'any',
    parts: [{ kind: 'header', name: FILTER_HEADER, texts }, ...values],
    matchUnfiltered: properties.get('match-unfiltered') === 'true',
  };
}

class Subscription {
  readonly stream: StreamName;
  readonly #context: ConnectionContext;
  readonly #source: Source;
  readonly #ended = new AbortController();
  /** Resolves once Subscribe is answered. */
  readonly #started = Promise.withResolvers<void>();
  /** Ends the current run of deliveries. */
  #turn = new AbortController();
  #seat: Seat | undefined;
  #credit: number;
  #wake = () => {};

  constructor(context: ConnectionContext, credit: number, source: Source) {
    this.stream = source.stream;
    this.#context = context;
    this.#credit = credit;
    this.#source = source;
  }

  async join(group: Pick<Candidacy, 'streamId' | 'name' | 'partition'>): Promise<void> {
    this.#seat = await this.#context.elections.join({
      ...group,
      activate: () => this.#run((signal) => this.#activate(signal)),
      deactivate: () => this.#deactivate(),
    });
  }

  start(): void {
    this.#started.resolve();
    if (!this.#seat) this.#run((signal) => this.#deliver(this.#source.following, signal));
  }

  addCredit(credit: number): void {
    this.#credit += credit;
    this.#wake();
  }

  silence(): void {
    this.#ended.abort();
    this.#endTurn();
  }

  /** A successor must find the offsets that this consumer has stored. */
  async end(): Promise<void> {
    this.silence();
    await this.#flushOffsets();
    await this.#seat?.leave();
  }

  #endTurn(): void {
    this.#turn.abort();
    this.#wake();
  }

  /** Clients may store offsets under another name than their group's, and on another connection. */
  #flushOffsets(): Promise<void> {
    return this.#context.offsets.flush(({ stream }) => stream === this.stream);
  }

  #run(deliver: (signal: AbortSignal) => Promise<void>): void {
    if (this.#ended.signal.aborted) return;
    this.#turn = new AbortController();
    const { signal } = this.#turn;
    deliver(signal).catch((error: unknown) => {
      if (signal.aborted) return;
      if (clientError(error)?.code === CODE.noStream) this.#context.dropStream(this.stream);
      else this.#context.fail(error, 'deliver');
    });
  }

  async #activate(signal: AbortSignal): Promise<void> {
    const { update, follow, following } = this.#source;
    await this.#started.promise;
    const position = await update(true, this.#ended.signal);
    if (!signal.aborted) await this.#deliver(position ? await follow(position) : following, signal);
  }

  async #deactivate(): Promise<void> {
    this.#endTurn();
    await this.#started.promise;
    await this.#source.update(false, this.#ended.signal);
    await this.#flushOffsets();
  }

  #deliver(following: Following, signal: AbortSignal): Promise<void> {
    const { components, takeTurn } = this.#context;
    return following.run(signal, async (event) => {
      if (event.kind === 'gap')
        reportSkipped(components, { stream: this.stream, following }, event.gap);
      if (event.kind === 'batch') await this.#send(event, signal);
      await takeTurn();
    });
  }

  /** One credit is one chunk. A reader that stalls holds one page. */
  async #send(
    { chunks, lastChunk }: Extract<FollowEvent, { kind: 'batch' }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { transport } = this.#context;
    const { id, version } = this.#source;
    for (const run of runsOf(chunks)) {
      while (!signal.aborted && (this.#credit === 0 || transport.isCongested))
        await (this.#credit === 0 ? this.#woken() : transport.drained());
      // A server that was suspended may have been replaced. It is about to close its connections.
      if (this.#seat?.isCurrent() === false) this.#endTurn();
      if (signal.aborted) return;
      this.#credit--;
      for (const part of encodeDeliver(run, { id, version, lastChunk })) transport.write(part);
    }
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
