/** Decides where a redrive sends each message, or why it stays (SPEC DL11, DL12). */

import { type Principal, permits } from '../../core/access/permission.ts';
import type { Death } from '../../core/dead-letters/deaths.ts';
import type { Copy } from '../../core/dead-letters/outbox.ts';
import type { GroupName } from '../../core/groups/group.ts';
import { type StreamName, streamId } from '../../core/log/ids.ts';
import { admissionOf, canEverHold } from '../../core/queues/admission.ts';
import type { SkipReason } from '../../core/queues/plan-redrive.ts';
import { queueRulesOf } from '../../core/queues/queue-settings.ts';
import type { QueueRules } from '../../core/queues/queue-state.ts';
import { partitionRef } from '../../core/super-streams/super-stream.ts';
import { recordBytes } from '../../wire/record.ts';
import { authorize } from '../access/authorize.ts';
import { authorizeOwner } from '../access/exclusive-queues.ts';
import type { Components } from '../components.ts';
import { ignoreGone, type LoadedGroup, readGroup } from '../groups/load-group.ts';
import { capacityOf } from '../queues/queue-capacity.ts';
import { findQueue } from '../queues/queue-catalog.ts';
import type { StoredMessage } from '../queues/queued-messages.ts';
import { encodeBatch } from '../shared/record-headers.ts';
import { revivedCopyOf, withOrigin } from './dead-letter.ts';
import { verifyReturns } from './return-to-group.ts';

export interface RedriveRouting {
  /** The caller has authorized it to read the source. */
  readonly principal: Principal;
  /** Replaces the queue that each message died in. */
  readonly to?: StreamName | undefined;
  /** Returns the dead letters of a group to it. */
  readonly groups?: boolean | undefined;
  /** By default a redrive stops, except that a queue that rejects publishes is given more than fits. */
  readonly whenFull?: 'stop' | 'skip' | undefined;
}

export interface Destination extends Omit<Copy, 'runs'> {
  /** Absent for a group. */
  readonly rules?: QueueRules;
}

/** Authorizes and looks up each destination of a request once. */
export class RedriveDestinations {
  hasOrderedGroup = false;
  readonly #components: Components;
  readonly #source: StreamName;
  readonly #routing: RedriveRouting;
  readonly #known = new Map<string, Destination | SkipReason>();

  constructor(components: Components, source: StreamName, routing: RedriveRouting) {
    this.#components = components;
    this.#source = source;
    this.#routing = routing;
  }

  async find(death: Death | undefined): Promise<Destination | SkipReason> {
    const { to, groups } = this.#routing;
    const [name, group] = to ? [to] : [death?.queue as StreamName, death?.group as GroupName];
    if (name === undefined) return 'not_dead_letter';
    if (group !== undefined && !groups) return 'died_in_group';
    if (group !== undefined && death?.offset === undefined) return 'original_unknown';
    if (!to && death?.republished === 'unverified') return 'origin_unverified';
    const key = JSON.stringify([name, group]);
    const found =
      this.#known.get(key) ?? (await (group ? this.#group(name, group) : this.#queue(name)));
    this.#known.set(key, found);
    return found;
  }

  async #queue(name: StreamName): Promise<Destination | SkipReason> {
    if (name === this.#source) return 'died_here';
    authorize(this.#routing.principal, 'write', name);
    await authorizeOwner(this.#components, this.#routing.principal, name);
    const queue = await findQueue(this.#components, name);
    if (queue === undefined) return 'destination_gone';
    const rules = queueRulesOf(queue.definition);
    return admissionOf(rules, 'redrive') === 'none'
      ? 'died_in_session'
      : { name, id: queue.streamId, rules };
  }

  async #group(name: StreamName, group: GroupName): Promise<Destination | SkipReason> {
    const { principal } = this.#routing;
    const parent = partitionRef(name)?.superStream;
    const isInherited =
      parent &&
      permits(principal, 'configure', parent) &&
      (await this.#components.superStreams.reserving(name)) !== undefined;
    if (!isInherited) authorize(principal, 'configure', name);
    const loaded = await readGroup(this.#components, { stream: name, group }).catch(ignoreGone);
    if (loaded === undefined) return 'destination_gone';
    this.hasOrderedGroup ||= loaded.entry.settings.ordering !== 'none';
    return { name, group, id: streamId(loaded.entry.groupId) };
  }

  /** For each message, why the destination cannot take it now, or undefined if it can. */
  async refusals(
    source: LoadedGroup,
    { rules, group, name, id }: Destination,
    messages: readonly StoredMessage[],
  ): Promise<readonly (SkipReason | undefined)[]> {
    const components = this.#components;
    if (group) return await verifyReturns(components, { name, group, id }, messages);
    if (!rules || admissionOf(rules, 'redrive') === 'all') return [];
    const copies = messages.map((one) => revivedCopyOf(withOrigin(source, one)));
    // A message that can never enter its destination would hold up the outbox for good.
    const possible = new Set(
      copies.filter((one) =>
        canEverHold(rules, { bytes: recordBytes(one), bodyBytes: one.body.length }),
      ),
    );
    if (!rules.dropsHead && !this.#routing.whenFull)
      return copies.map((one) => (possible.has(one) ? undefined : 'exceeds_limits'));
    const batch = encodeBatch([...possible], false);
    const capacity = await capacityOf(components, name, batch).catch(ignoreGone);
    const tail = await components.log.tail(name);
    if (!capacity || !tail) return copies.map(() => 'destination_gone');
    let [count, bytes] = [capacity.next - tail.next, capacity.bytes - tail.bytes];
    return copies.map((one) => {
      if (!possible.has(one)) return 'exceeds_limits';
      [count, bytes] = [count - 1, bytes - recordBytes(one)];
      return count < 0 || bytes < 0 ? 'destination_full' : undefined;
    });
  }
}
