/** Resolves the name by which a request selects delayed messages. */
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import type { ExchangeName } from '../../core/exchanges/exchange.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { quote } from '../../core/quote.ts';
import { partitionsOf, type SuperStreamName } from '../../core/super-streams/super-stream.ts';
import type { Components } from '../components.ts';
import { LogError } from '../shared/log-error.ts';

export type DelayedOwner =
  /** Streams and queues share their names, so `isQueue` only says how the request called it. */
  | { readonly kind: 'stream'; readonly name: StreamName; readonly isQueue?: true }
  | { readonly kind: 'exchange'; readonly name: ExchangeName }
  | { readonly kind: 'super_stream'; readonly name: SuperStreamName };

/** The field of the request that named the owner. */
export function fieldOf(owner: DelayedOwner): DelayedOwner['kind'] | 'queue' {
  return owner.kind === 'stream' && owner.isQueue ? 'queue' : owner.kind;
}

/** Empty if the owner does not exist. */
export async function targetsOf(
  { log, exchanges, superStreams }: Components,
  { kind, name }: DelayedOwner,
): Promise<readonly DelayTarget[]> {
  if (kind === 'stream') {
    const state = await log.tail(name);
    return state ? [{ kind, name, id: state.streamId }] : [];
  }
  if (kind === 'exchange') {
    const exchange = await exchanges.load(name);
    return exchange ? [{ kind, name, id: exchange.exchangeId }] : [];
  }
  const entry = await superStreams.load(name);
  const partitions = entry ? partitionsOf(name, entry.superStreamId, entry.layout) : [];
  return partitions.map((one) => ({ kind: 'stream', name: one.name, id: one.streamId }));
}

/** Undefined unless the caller may have meant a super stream (SPEC L25). */
export async function superStreamAdvice(
  { superStreams }: Components,
  { kind, name }: DelayedOwner,
): Promise<string | undefined> {
  if (kind === 'super_stream' || !(await superStreams.load(name as string as SuperStreamName)))
    return undefined;
  return 'a super stream has that name; select its delayed messages with --super-stream, or with super_stream at /v1/delayed-selection';
}

export async function describeMissing(
  components: Components,
  owner: DelayedOwner,
): Promise<string> {
  const missing = `${fieldOf(owner).replace('_', ' ')} ${quote(owner.name)} does not exist`;
  const advice = await superStreamAdvice(components, owner);
  return advice ? `${missing}, but ${advice}` : missing;
}

export async function ownerNotFound(
  components: Components,
  owner: DelayedOwner,
): Promise<LogError> {
  const field = fieldOf(owner);
  return new LogError(await describeMissing(components, owner), {
    code: `${field}_not_found`,
    details: { [field]: owner.name },
  });
}
