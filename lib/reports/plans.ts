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
  /** Call before the action. Throws if more messages are within the bound by now, as when a handler has returned some. */
  verify(controls?: SearchControls): Promise<void>;
}

type Counter = (controls?: SearchControls) => Promise<number>;

function planOf<Bound>(counted: number, bound: Bound, recount: Counter): Plan<Bound> {
  return {
    count: counted,
    bound,
    async verify(controls) {
      const now = await recount(controls);
      if (now <= counted) return;
      throw new Error(
        `nothing was changed, because the selection has grown from ${count(counted)} to ${plural(now, 'message')}; start again`,
      );
    },
  };
}

/** For a discard or a redrive of waiting messages. */
export async function planWaiting(
  queue: Queue,
  selection: LetterSelection,
  controls?: SearchControls,
): Promise<Plan<{ readonly before: number }>> {
  const bound = { before: (await queue.describe()).published };
  const counter: Counter = (own) => queue.discard({ ...selection, ...bound, ...own, dryRun: true });
  return planOf(await counter(controls), bound, counter);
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

export interface PurgePlan {
  /** Such as `12 waiting messages`. */
  readonly text: string;
  readonly bound: { readonly before: number };
}

export async function planPurge(
  client: Client,
  kind: 'stream' | 'queue',
  name: string,
): Promise<PurgePlan> {
  if (kind === 'stream') {
    const { messages, next } = await client.stream(name).describe();
    return { text: plural(messages, 'message'), bound: { before: next } };
  }
  const { ready, unacknowledged, published } = await client.queue(name).describe();
  const leased =
    unacknowledged > 0
      ? `, and any of the ${count(unacknowledged)} in flight that return first`
      : '';
  return { text: `${plural(ready, 'waiting message')}${leased}`, bound: { before: published } };
}

/** Why a selection has no messages. Empty if it has no selector that is easy to get wrong. */
export function emptySelectionHint({ key, reason }: Pick<DeadSelection, 'key' | 'reason'>): string {
  if (reason !== undefined) return 'The reason must equal the whole reason, not a part of it.';
  return key === undefined ? '' : 'The key must equal the whole key, in the same case.';
}
