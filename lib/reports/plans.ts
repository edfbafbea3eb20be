/** Actions that remove or move messages, counted first and bounded to that count, for the commands and the console (SPEC CF2). */
import type {
  Client,
  DeadSelection,
  Group,
  KeptMessages,
  KeptSelection,
  LetterSelection,
  Queue,
  SearchControls,
} from '../client/connect.ts';
import { count, plural } from './units.ts';

export interface Plan<Bound> {
  readonly count: number;
  /** The options that limit the action to the counted messages. */
  readonly bound: Bound;
  /** Call before the action. Says what has changed if it would now take other messages, as when a handler has returned some. */
  recount(controls?: SearchControls): Promise<string | undefined>;
}

type Counter = (controls?: SearchControls) => Promise<number>;

const REPLACED = 'it was deleted and created again';

function planOf<Bound>(counted: number, bound: Bound, counter: Counter): Plan<Bound> {
  return {
    count: counted,
    bound,
    async recount(controls) {
      const now = await counter(controls);
      if (now <= counted) return undefined;
      return `the selection has grown from ${count(counted)} to ${plural(now, 'message')}`;
    },
  };
}

/** For a discard or a redrive of waiting messages. */
export async function planWaiting(
  queue: Queue,
  selection: LetterSelection,
  controls?: SearchControls,
): Promise<Plan<{ readonly before: number }>> {
  const { published, queue_id: id } = await queue.describe();
  const bound = { before: published };
  const counter: Counter = (own) => queue.discard({ ...selection, ...bound, ...own, dryRun: true });
  const plan = planOf(await counter(controls), bound, counter);
  return {
    ...plan,
    recount: async (own) =>
      (await queue.describe()).queue_id === id ? await plan.recount(own) : REPLACED,
  };
}

export async function planKept(
  kept: KeptMessages,
  selection: KeptSelection,
  controls?: SearchControls,
): Promise<Plan<Pick<KeptSelection, 'bound'>>> {
  const bound = { bound: await kept.bound() };
  const counter: Counter = (own) => kept.discard({ ...selection, ...bound, ...own, dryRun: true });
  return planOf(await counter(controls), bound, counter);
}

export async function planDead(
  group: Group,
  selection: DeadSelection,
  controls?: SearchControls,
): Promise<Plan<Pick<DeadSelection, 'bound'>>> {
  const { count: counted, bound } = await group.countDead({ ...selection, ...controls });
  const recount: Counter = async (own) =>
    (await group.countDead({ ...selection, bound, ...own })).count;
  return planOf(counted, { bound }, recount);
}

export interface PurgePlan extends Plan<{ readonly before: number }> {
  /** Such as `12 waiting messages`. */
  readonly text: string;
}

export async function planPurge(
  client: Client,
  kind: 'stream' | 'queue',
  name: string,
): Promise<PurgePlan> {
  const look = () => (kind === 'stream' ? streamPurge(client, name) : queuePurge(client, name));
  const { id, ...plan } = await look();
  return { ...plan, recount: async () => ((await look()).id === id ? undefined : REPLACED) };
}

/** `id` tells the resource from a later one with its name, in which the bound would select other messages. */
type PurgeLook = Omit<PurgePlan, 'recount'> & { readonly id: string };

async function streamPurge(client: Client, name: string): Promise<PurgeLook> {
  const { stream_id: id, messages, next } = await client.stream(name).describe();
  return { id, count: messages, text: plural(messages, 'message'), bound: { before: next } };
}

async function queuePurge(client: Client, name: string): Promise<PurgeLook> {
  const { queue_id: id, ready, unacknowledged, published } = await client.queue(name).describe();
  const leased =
    unacknowledged > 0
      ? `, and any of the ${count(unacknowledged)} in flight that return first`
      : '';
  return {
    id,
    count: ready + unacknowledged,
    text: `${plural(ready, 'waiting message')}${leased}`,
    bound: { before: published },
  };
}

/** Why a selection has no messages. Empty if it has no selector that is easy to get wrong. */
export function emptySelectionHint({ key, reason }: Pick<DeadSelection, 'key' | 'reason'>): string {
  if (reason !== undefined) return 'The reason must equal the whole reason, not a part of it.';
  return key === undefined ? '' : 'The key must equal the whole key, in the same case.';
}
