/** What a purge or a deletion affects beyond the resource's own messages, for the commands and the console (SPEC CF4). */
import type { Client, DelayedSelection } from '../client/connect.ts';
import { asFields } from '../wire/fields.ts';
import { delayedNote, FATES, lookAtDelayed } from './delayed.ts';
import {
  addressesOf,
  alternateUsers,
  bindingSources,
  boundDestinations,
  deadLetterSources,
  type Found,
  groupNames,
  loadRoutes,
  scheduleNames,
} from './dependents.ts';
import type { Extent } from './extent.ts';
import { countKept, keptNote } from './kept.ts';
import { type Plan, planOf } from './plans.ts';
import { plural } from './units.ts';

const NAMES_MAX = 10;
/** A sample of the queue names the sources. */
const LETTERS_MAX = 100;

export interface Effects {
  /** Sentences, which also say what could not be checked. */
  readonly notes: readonly string[];
  readonly extent: Extent;
  /** Set for a deletion whose messages were counted. It notices a resource that was created again. */
  readonly recount?: Plan<unknown>['recount'] | undefined;
}

const NO_EFFECTS: Effects = { notes: [], extent: {} };

/** It fails only if a deletion's count gets no response. */
export async function removalEffects(
  client: Client,
  of: DelayedSelection,
  action: keyof typeof FATES,
): Promise<Effects> {
  const isDeletion = action === 'deletion';
  return await joined([
    isDeletion && ownMessages(client, of),
    lookAtDelayed(client, of).then((look) => ({
      notes: [delayedNote(look, FATES[action])],
      extent: { delayed: look.count ?? 0 },
    })),
    countKept(client, of).then((kept) => ({
      notes: [keptNote(kept, action)],
      extent: { kept: kept ?? 0 },
    })),
    of.queue !== undefined && letters(client, of.queue).catch(unchecked('Dead letters')),
    isDeletion && dependents(client, of),
  ]);
}

async function joined(pending: readonly (Promise<Effects> | false)[]): Promise<Effects> {
  const all = await Promise.all(pending.filter((one) => one !== false));
  return {
    notes: all.flatMap(({ notes }) => notes).filter(Boolean),
    extent: Object.assign({}, ...all.map(({ extent }) => extent)),
    recount: all.find(({ recount }) => recount)?.recount,
  };
}

function unchecked(subject: string): () => Effects {
  return () => ({ notes: [`${subject} were not checked.`], extent: {} });
}

function namesText(names: readonly string[]): string {
  const distinct = [...new Set(names)];
  const others = distinct.length - NAMES_MAX;
  return `${distinct.slice(0, NAMES_MAX).join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
}

async function ownMessages(client: Client, of: DelayedSelection): Promise<Effects> {
  try {
    const look = () => countMessages(client, of);
    const { id, messages } = await look();
    const identify = async () => ({ own: (await look()).id });
    const { recount } = planOf({ ids: { own: id }, count: messages, bound: {} }, identify);
    const notes = messages > 0 ? [`It has ${plural(messages, 'message')}.`] : [];
    return { notes, extent: { messages }, recount };
  } catch (error) {
    if (asFields(error)['code'] === 'connection_failed') throw error;
    // A deletion needs no permission to read, and must work on a damaged resource.
    const notes = of.exchange === undefined ? ['Its messages were not counted.'] : [];
    return { notes, extent: { uncounted: 1 } };
  }
}

async function countMessages(
  client: Client,
  { queue, stream, superStream, exchange = '' }: DelayedSelection,
): Promise<{ readonly id: string | null; readonly messages: number }> {
  if (queue !== undefined) {
    const { queue_id: id, depth } = await client.queue(queue).describe();
    return { id, messages: depth };
  }
  if (stream !== undefined) {
    const { stream_id: id, messages } = await client.stream(stream).describe();
    return { id, messages };
  }
  if (superStream === undefined)
    return { id: (await client.exchange(exchange).describe()).exchange_id, messages: 0 };
  const { super_stream_id: id, partitions } = await client.superStream(superStream).describe();
  return { id, messages: partitions.reduce((sum, { first, next }) => sum + next - first, 0) };
}

async function letters(client: Client, name: string): Promise<Effects> {
  const queue = client.queue(name);
  const sample = await queue.get({ max: LETTERS_MAX, fromOffset: 0 });
  const sources = sample.flatMap(({ headers }) => {
    const { queue: source, group } = asFields(asFields(headers['x-death'])[0]);
    return source === undefined ? [] : [group ? `${source} / ${group}` : `${source}`];
  });
  if (sources.length === 0) return NO_EFFECTS;
  const isAll = sample.length >= (await queue.describe()).ready;
  const note = `It holds ${isAll ? '' : 'at least '}${plural(sources.length, 'dead letter')}, of ${namesText(sources)}.`;
  return { notes: [note], extent: { letters: sources.length } };
}

function dependents(client: Client, of: DelayedSelection): Promise<Effects> {
  const addresses = addressesOf(client, of);
  const routing = Promise.all([addresses, loadRoutes(client)]);
  const { stream, superStream, exchange = superStream } = of;
  const parent = stream ?? superStream;
  return joined([
    parent !== undefined &&
      naming(
        'Groups',
        groupNames(client, stream === undefined ? 'superStream' : 'stream', parent),
        (count, names) => `It loses ${plural(count, 'group')}: ${names}.`,
      ),
    naming(
      'Bindings',
      routing.then((loaded) => bindingSources(...loaded)),
      (count, names) => `It loses ${plural(count, 'binding')}, from ${names}.`,
    ),
    exchange !== undefined &&
      naming(
        'Destinations',
        routing.then((loaded) => boundDestinations(...loaded)),
        (_, names) => `It no longer routes to ${names}.`,
      ),
    exchange !== undefined &&
      naming(
        'Alternate exchanges',
        routing.then((loaded) => alternateUsers(...loaded)),
        (_, names) => `It is the alternate exchange of ${names}.`,
      ),
    naming(
      'Dead-letter routes',
      routing.then((loaded) => deadLetterSources(client, ...loaded)),
      (_, names) => `It receives the dead letters of ${names}.`,
    ),
    naming(
      'Schedules',
      addresses.then((to) => scheduleNames(client, to)),
      (count, names) => `${plural(count, 'schedule')} will have no destination: ${names}.`,
    ),
  ]);
}

function naming(
  subject: string,
  found: Promise<Found<string>>,
  sentence: (count: number, names: string) => string,
): Promise<Effects> {
  return found.then(
    ({ items, isCut }) => ({
      notes: [
        items.length > 0 ? sentence(items.length, namesText(items)) : '',
        isCut ? `Not all ${subject.toLowerCase()} were checked.` : '',
      ],
      extent: Object.fromEntries(items.map((name) => [`${subject} ${name}`, 1])),
    }),
    unchecked(subject),
  );
}
