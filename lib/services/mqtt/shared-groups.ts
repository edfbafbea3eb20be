/** The shared subscriptions of one server run, and which of its sessions are their members (SPEC MT27, MT28). */
import type { Subscription } from '../../core/mqtt/client-record.ts';
import { isShared, type Share, topicFilterOf } from '../../core/mqtt/shared-subscription.ts';
import { inWaves } from '../shared/in-waves.ts';
import type { Presence } from '../subscriptions/presence.ts';
import { Dispatchers } from '../subscriptions/queue-dispatcher.ts';
import { GroupMember } from './group-member.ts';
import { type LoggedMessage, toMessage, topicOf } from './messages.ts';
import type { Outbox } from './outbox.ts';
import { type GroupDependencies, SharedGroup } from './shared-group.ts';

interface Dependencies extends Omit<GroupDependencies, 'dispatchers'> {
  readonly presence: Presence;
  takeTurn(): Promise<void>;
}

export class SharedGroups {
  readonly #dependencies: GroupDependencies;
  readonly #bySubscription = new Map<string, SharedGroup>();
  /** An outbox stands for its session. */
  readonly #memberships = new WeakMap<Outbox, Map<SharedGroup, GroupMember>>();

  constructor(dependencies: Dependencies) {
    const dispatchers = new Dispatchers<LoggedMessage>({
      ...dependencies,
      failureEvent: 'mqtt_failed',
      alternates: dependencies.components.waker.polls,
      createMapper: () => ({
        map: (record, offset, timeMs) => toMessage([offset, record, timeMs], topicOf(record) ?? ''),
      }),
    });
    this.#dependencies = { ...dependencies, dispatchers };
  }

  get size(): number {
    return [...this.#bySubscription.values()].filter(({ hasEnded }) => !hasEnded).length;
  }

  /** Holds the queues of the subscriptions while `join` runs, and gives it those that cannot have one. */
  async whileHeld(
    subscriptions: readonly string[],
    join: (unavailable: ReadonlySet<string>) => Promise<void>,
  ): Promise<void> {
    const groups = subscriptions.map((subscription) => this.#groupOf(subscription));
    const unavailable = new Set<string>();
    for (const group of groups) group.joining++;
    try {
      await inWaves(subscriptions, async (subscription) => {
        const group = this.#groupOf(subscription);
        await group.check();
        if (group.isUnavailable) unavailable.add(subscription);
      });
      await join(unavailable);
    } finally {
      for (const group of groups) group.joining--;
    }
  }

  /** Makes the session a member of exactly the shared ones among its subscriptions. */
  assign(outbox: Outbox, subscriptions: readonly Subscription[]): void {
    const before = this.#memberships.get(outbox);
    const shared = subscriptions.filter(({ filter }) => isShared(filter) && topicFilterOf(filter));
    if (!before && shared.length === 0) return;
    const after = new Map<SharedGroup, GroupMember>();
    for (const subscription of shared) {
      const group = this.#groupOf(subscription.filter);
      const member = before?.get(group) ?? new GroupMember(group, outbox, subscription);
      member.subscription = subscription;
      group.members.add(member);
      after.set(group, member);
    }
    this.#memberships.set(outbox, after);
    outbox.onSharedRoom = () => {
      for (const member of after.values()) member.wake();
    };
    for (const [group, member] of before ?? []) {
      if (after.has(group)) continue;
      group.members.delete(member);
      group.stop(member);
      void group.trySave();
    }
  }

  /** Resolves once the stored holds on the shared ones among the filters are up to date. */
  async save(filters: readonly string[]): Promise<void> {
    const groups = filters.flatMap((filter) => this.#bySubscription.get(filter) ?? []);
    await inWaves(groups, (group) => group.save());
  }

  /** Call after the CONNACK or SUBACK. */
  startDelivery(outbox: Outbox): void {
    for (const [group, member] of this.#memberships.get(outbox) ?? []) group.start(member);
  }

  /** `mayReturn` keeps the groups for a while, for a client that has lost its session with its connection. */
  stopDelivery(outbox: Outbox, mayReturn: boolean): void {
    for (const [group, member] of this.#memberships.get(outbox) ?? []) {
      group.stop(member);
      if (mayReturn) group.linger();
    }
  }

  /** Replaces the given holders, which have ended. */
  async takeOver(shares: readonly Share[]): Promise<void> {
    await inWaves(shares, ({ subscription, holders }) => {
      const group = this.#groupOf(subscription);
      group.takeOver(holders);
      return group.trySave();
    });
  }

  /** Repeats failed writes, and ends the groups that have lingered. Waits for none of them. */
  maintain(): void {
    for (const [subscription, group] of this.#bySubscription) {
      if (group.hasEnded) this.#bySubscription.delete(subscription);
      else group.maintain();
    }
  }

  /** Writes the last settlements, and releases the groups without members. */
  async stop(): Promise<void> {
    await inWaves([...this.#bySubscription.values()], async (group) => {
      for (const member of group.members) group.stop(member);
      await group.stopped();
      await group.trySave();
    });
    await this.#dependencies.dispatchers.stop();
  }

  #groupOf(subscription: string): SharedGroup {
    return this.#bySubscription.getOrInsertComputed(
      subscription,
      () => new SharedGroup(this.#dependencies, subscription),
    );
  }
}
