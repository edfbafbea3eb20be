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
  Stream,
} from '../client/connect.ts';
import { optional } from './loading.ts';
import { count, plural } from './units.ts';

export interface Plan<Bound> {
  readonly count: number;
  /** The options that limit the action to the counted messages. */
  readonly bound: Bound;
  /** Call before the action. Says what has changed if it would now take other messages, as when a handler has returned some. */
  recount(controls?: SearchControls): Promise<string | undefined>;
}

type Counter = (controls?: SearchControls) => Promise<number>;

/** By name. An id tells a resource from a later one with its name, in which a bound would select other messages. */
type Ids = Readonly<Record<string, string | null>>;

interface Counted<Bound> extends Omit<Plan<Bound>, 'recount'> {
  /** Of the resources that hold the messages. They must not be read after the bound. */
  readonly ids: Ids;
}

/** `counter` is omitted if the selection cannot grow, or if the caller compares the counts itself. */
export function planOf<Bound>(
  { ids, count: counted, bound }: Counted<Bound>,
  identify: () => Promise<Ids>,
  counter?: Counter,
): Plan<Bound> {
  return {
    count: counted,
    bound,
    async recount(controls) {
      const now = (await counter?.(controls)) ?? counted;
      if (isReplaced(ids, await identify())) return 'it was deleted and created again';
      if (now <= counted) return undefined;
      return `the selection has grown from ${count(counted)} to ${plural(now, 'message')}`;
    },
  };
}

function isReplaced(before: Ids, now: Ids): boolean {
  return Object.entries(before).some(([name, id]) => Object.hasOwn(now, name) && now[name] !== id);
}

/** For a discard or a redrive of waiting messages. */
export async function planWaiting(
  queue: Queue,
  selection: LetterSelection,
  controls?: SearchControls,
): Promise<Plan<{ readonly before: number }>> {
  const { ids, bound } = await lookAtQueue(queue);
  const identify = async () => (await lookAtQueue(queue)).ids;
  const counter: Counter = (own) => queue.discard({ ...selection, ...bound, ...own, dryRun: true });
  return planOf({ ids, bound, count: await counter(controls) }, identify, counter);
}

export async function planKept(
  kept: KeptMessages,
  selection: KeptSelection,
  controls?: SearchControls,
): Promise<Plan<Pick<KeptSelection, 'bound'>>> {
  const identify = () => kept.queueIds();
  const ids = await identify();
  const bound = { bound: await kept.bound() };
  const counter: Counter = (own) => kept.discard({ ...selection, ...bound, ...own, dryRun: true });
  return planOf({ ids, bound, count: await counter(controls) }, identify, counter);
}

/** Only the kept messages need ids, because the others are bounded by a time. */
export async function planDead(
  group: Group,
  selection: DeadSelection,
  controls?: SearchControls,
): Promise<Plan<Pick<DeadSelection, 'bound'>>> {
  const identify = async () => (await optional(group.kept.queueIds())) ?? {};
  const ids = await identify();
  const { count: counted, bound } = await group.countDead({ ...selection, ...controls });
  const counter: Counter = async (own) =>
    (await group.countDead({ ...selection, bound, ...own })).count;
  return planOf({ ids, bound: { bound }, count: counted }, identify, counter);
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
  const look = () =>
    kind === 'stream' ? lookAtStream(client.stream(name)) : lookAtQueue(client.queue(name));
  const { text, ...counted } = await look();
  return { ...planOf(counted, async () => (await look()).ids), text };
}

/** All the messages that a purge would take now. */
type Look = Counted<PurgePlan['bound']> & Pick<PurgePlan, 'text'>;

async function lookAtStream(stream: Stream): Promise<Look> {
  const { name, stream_id: id, messages, next } = await stream.describe();
  return {
    ids: { [name]: id },
    count: messages,
    text: plural(messages, 'message'),
    bound: { before: next },
  };
}

async function lookAtQueue(queue: Queue): Promise<Look> {
  const { name, queue_id: id, ready, unacknowledged, published } = await queue.describe();
  const leased =
    unacknowledged > 0
      ? `, and any of the ${count(unacknowledged)} in flight that return first`
      : '';
  return {
    ids: { [name]: id },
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
