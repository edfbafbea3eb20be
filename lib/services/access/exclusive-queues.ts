/**
 * Who may use an exclusive queue without its connection: the caller who declared it, and administrators (SPEC A15).
 * Anyone with `write` may still publish to it.
 */

import { type Principal, permits } from '../../core/access/permission.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { QueueDefinition } from '../../core/log/settings.ts';
import { quote } from '../../core/quote.ts';
import type { Fields } from '../../core/values/field-table.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { LogError } from '../shared/log-error.ts';

type Lookup = Pick<Components, 'catalog'>;

/** Stored with the queue's owner. Undefined for a token without a subject, which so owns nothing. */
export function callerOf(principal: Principal): string | undefined {
  if (principal.kind !== 'token' || principal.subject === '') return undefined;
  return `${principal.isUser ? 'user' : 'token'}:${principal.subject}`;
}

export function usesEveryQueue(principal: Principal): boolean {
  return principal.kind === 'anyone' || permits(principal, 'administrator');
}

export function isForeign(principal: Principal, queue: QueueDefinition | undefined): boolean {
  const owner = queue?.gateway?.['owner'] as Fields | undefined;
  if (owner === undefined || usesEveryQueue(principal)) return false;
  return owner['caller'] === undefined || owner['caller'] !== callerOf(principal);
}

/** Those of `names` that are exclusive queues of other callers. */
export async function foreignQueues(
  { catalog }: Lookup,
  principal: Principal,
  names: readonly string[],
): Promise<readonly string[]> {
  if (usesEveryQueue(principal)) return [];
  const entries = await inWaves(names, (name) => catalog.load(name as StreamName));
  return names.filter((_, index) => isForeign(principal, entries[index]?.settings.queue));
}

/** Call after the scope check, because a denial reveals that the queue exists. */
export async function authorizeOwner(
  components: Lookup,
  principal: Principal,
  queue: StreamName,
): Promise<void> {
  if ((await foreignQueues(components, principal, [queue])).length === 0) return;
  throw new LogError(
    `queue ${quote(queue)} is exclusive; only the caller who declared it or an administrator can use it`,
    { code: 'forbidden' },
  );
}
