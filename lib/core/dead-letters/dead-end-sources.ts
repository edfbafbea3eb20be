/** The dead-letter routes that a queue, a group or a policy declares, each with its place in the request (SPEC DL2). */

import type { GroupSettings } from '../groups/group.ts';
import type { QueueDefinition } from '../log/settings.ts';
import { settingSource } from '../policies/applied-policy.ts';
import { type Policy, settingName } from '../policies/policy.ts';
import { effectiveQueueSettings, groupSettingsOf } from '../queues/queue-settings.ts';
import { quote } from '../quote.ts';
import type { DeadLetterRoute } from './dead-ends.ts';
import { DEAD_LETTER_FIELDS, type DeadLetterTarget, isDefaultExchange } from './target.ts';

export interface DeadLetterSource extends DeadLetterRoute {
  readonly kind: 'queue' | 'group';
  /** How the caller writes the names of the settings. */
  readonly spelling: 'field' | 'policy' | 'amqp';
  /** Precedes the setting's name in a warning's field. */
  readonly path: string;
  /** Says whose settings these are, unless the request does. */
  readonly subject?: string;
}

export interface NamedQueue {
  readonly name: string;
  readonly definition: QueueDefinition;
}

/** The queue or stream that the route names itself, as `dead_letter_queue` does. */
export function namedDestination({ target }: DeadLetterRoute): string | undefined {
  const { exchange, routingKey } = target;
  return exchange !== undefined && isDefaultExchange(exchange) ? routingKey : undefined;
}

/** Empty if the queue has no dead-letter exchange, either its own or from a policy. */
export function queueSources({ name, definition }: NamedQueue): DeadLetterSource[] {
  const target = groupSettingsOf(definition).deadLetter;
  if (target === undefined) return [];
  const policy = deadLetterPolicyOf(definition);
  return [
    {
      kind: 'queue',
      queue: name,
      target,
      spelling: 'field',
      path: '',
      ...(policy !== undefined && { subject: `with the policy ${quote(policy)}` }),
      ...(diesWithoutRejection(definition) && { cannotReturnTo: name }),
    },
  ];
}

/** `stream` is undefined for the group of a super stream, whose partitions may send to each other. */
export function groupSources(
  { deadLetter: target }: GroupSettings,
  stream: string | undefined,
): DeadLetterSource[] {
  if (target === undefined) return [];
  const own = stream !== undefined && { cannotReturnTo: stream };
  return [{ kind: 'group', target, spelling: 'field', path: '', ...own }];
}

/** The policy's own route, then those that it gives to any of `queues`. */
export function policySources(policy: Policy, queues: readonly NamedQueue[]): DeadLetterSource[] {
  const target = policyTarget(policy);
  if (target === undefined) return [];
  const place = { spelling: 'policy', path: 'definition.' } as const;
  const applied = queues
    .filter(({ definition }) => deadLetterPolicyOf(definition) === policy.name)
    .flatMap((queue) =>
      queueSources(queue).map((source) => ({
        ...source,
        ...place,
        subject: `for the queue ${quote(queue.name)}`,
      })),
    );
  // A routing key alone serves the queues that have their own exchange.
  if (target.exchange === undefined && applied.length > 0) return applied;
  return [{ kind: 'queue', target, ...place }, ...applied];
}

/** Undefined if the policy gives no queue a dead-letter setting. */
export function policyTarget({
  definition,
  apply_to: applyTo,
}: Policy): Partial<DeadLetterTarget> | undefined {
  const values = new Map(Object.entries(definition).map(([key, one]) => [settingName(key), one]));
  const exchange = values.get('dead_letter_exchange');
  const routingKey = values.get('dead_letter_routing_key');
  const target = {
    ...(typeof exchange === 'string' && { exchange }),
    ...(typeof routingKey === 'string' && { routingKey }),
  };
  return Object.keys(target).length > 0 && /all|queues/.test(applyTo) ? target : undefined;
}

/** The name of the policy that supplies a dead-letter setting of the queue. */
export function deadLetterPolicyOf({ declared, policy }: QueueDefinition): string | undefined {
  return Object.keys(DEAD_LETTER_FIELDS)
    .map((name) => settingSource(name, declared[name], policy))
    .find((source) => source.startsWith('policy:'))
    ?.slice('policy:'.length);
}

/** A rejected message may return to its own queue, which is a way to retry it last. */
function diesWithoutRejection(definition: QueueDefinition): boolean {
  const settings = effectiveQueueSettings(definition);
  const isBounded = settings.max_length !== null || settings.max_length_bytes !== null;
  return (
    settings.delivery_limit !== null ||
    settings.message_ttl !== null ||
    (isBounded && settings.overflow !== 'reject-publish')
  );
}
