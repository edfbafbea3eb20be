/** What a purge or a deletion affects beyond the resource's own messages, for the commands and the console (SPEC CF4). */
import type { Client, DelayedSelection } from '../client/connect.ts';
import { asFields } from '../wire/fields.ts';
import { delayedNote, FATES, lookAtDelayed } from './delayed.ts';
import { keptNote } from './kept.ts';
import { loadEach, optional } from './loading.ts';
import { LISTED_MAX } from './topology.ts';
import { plural } from './units.ts';

/** Each takes one request. */
const EXCHANGES_MAX = 100;
const NAMES_MAX = 10;
/** A sample of the queue names the sources. */
const LETTERS_MAX = 100;

/** Sentences, which say what could not be checked. It fails only if a deletion's count gets no response. */
export async function removalEffects(
  client: Client,
  of: DelayedSelection,
  action: keyof typeof FATES,
): Promise<string[]> {
  const { queue, stream = queue } = of;
  const isDeleted = action === 'deletion' && stream !== undefined;
  const notes = await Promise.all([
    action === 'deletion' ? messagesNote(client, of) : '',
    lookAtDelayed(client, of).then((look) => delayedNote(look, FATES[action])),
    keptNote(client, of, action),
    queue === undefined ? '' : lettersNote(client, queue).catch(unchecked('Dead letters')),
    isDeleted ? bindingsNote(client, stream).catch(unchecked('Bindings')) : '',
    isDeleted ? schedulesNote(client, stream).catch(unchecked('Schedules')) : '',
  ]);
  return notes.filter(Boolean);
}

function unchecked(subject: string): () => string {
  return () => `${subject} were not checked.`;
}

function namesText(names: readonly string[]): string {
  const distinct = [...new Set(names)];
  const others = distinct.length - NAMES_MAX;
  return `${distinct.slice(0, NAMES_MAX).join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
}

async function messagesNote(client: Client, of: DelayedSelection): Promise<string> {
  try {
    const messages = await countMessages(client, of);
    return messages > 0 ? `It has ${plural(messages, 'message')}.` : '';
  } catch (error) {
    if (asFields(error)['code'] === 'connection_failed') throw error;
    // A deletion needs no permission to read, and must work on a damaged resource.
    return 'Its messages were not counted.';
  }
}

async function countMessages(
  client: Client,
  { queue, stream, superStream }: DelayedSelection,
): Promise<number> {
  if (queue !== undefined) return (await client.queue(queue).describe()).depth;
  if (stream !== undefined) return (await client.stream(stream).describe()).messages;
  if (superStream === undefined) return 0;
  const { partitions } = await client.superStream(superStream).describe();
  return partitions.reduce((sum, { first, next }) => sum + next - first, 0);
}

async function lettersNote(client: Client, name: string): Promise<string> {
  const queue = client.queue(name);
  const sample = await queue.get({ max: LETTERS_MAX, fromOffset: 0 });
  const sources = sample.flatMap(({ headers }) => {
    const { queue: source, group } = asFields(asFields(headers['x-death'])[0]);
    return source === undefined ? [] : [group ? `${source} / ${group}` : `${source}`];
  });
  if (sources.length === 0) return '';
  const isAll = sample.length >= (await queue.describe()).ready;
  return `It holds ${isAll ? '' : 'at least '}${plural(sources.length, 'dead letter')}, of ${namesText(sources)}.`;
}

async function bindingsNote(client: Client, destination: string): Promise<string> {
  const exchanges = await Array.fromAsync(client.exchanges({ limit: EXCHANGES_MAX + 1 }));
  const named = exchanges.slice(0, EXCHANGES_MAX).filter(({ name }) => name !== 'amq.default');
  const lists = await loadEach(named, undefined, ({ name }) =>
    optional(Array.fromAsync(client.exchange(name).bindings({ limit: LISTED_MAX }))),
  );
  const sources = lists
    .flat()
    .filter((one) => one.destination === destination && one.destination_type !== 'exchange')
    .map(({ source }) => source);
  const isCut =
    exchanges.length > EXCHANGES_MAX || lists.some(({ length }) => length === LISTED_MAX);
  return [
    sources.length > 0 &&
      `It loses ${plural(sources.length, 'binding')}, from ${namesText(sources)}.`,
    isCut && 'Not all bindings were checked.',
  ]
    .filter(Boolean)
    .join(' ');
}

async function schedulesNote(client: Client, destination: string): Promise<string> {
  const all = await Array.fromAsync(client.schedules({ limit: LISTED_MAX }));
  const names = all
    .filter(({ queue, stream = queue, state }) => stream === destination && state !== 'finished')
    .map(({ name }) => name);
  return [
    names.length > 0 &&
      `${plural(names.length, 'schedule')} will have no destination: ${namesText(names)}.`,
    all.length === LISTED_MAX && 'Not all schedules were checked.',
  ]
    .filter(Boolean)
    .join(' ');
}
