/** Finds what depends on a stream, super stream, queue or exchange, for the question before its deletion (SPEC CF4). */
import type { Binding, Client, DelayedSelection, ExchangeInfo } from '../client/connect.ts';
import type { Fields } from '../core/values/field-table.ts';
import { loadEach, optional } from './loading.ts';
import { effectiveValues } from './setting-text.ts';
import {
  deadLetterRouteOf,
  isDirect,
  LISTED_MAX,
  queuesOnRoute,
  routingTypeOf,
} from './topology.ts';

/** Each takes one request. */
const PARENTS_MAX = 100;

export interface Found<Item> {
  readonly items: readonly Item[];
  /** There may be more. */
  readonly isCut: boolean;
}

/** The names under which the deleted resource receives messages. A super stream has both kinds. */
export interface Addresses {
  readonly destinations: readonly string[];
  readonly exchange: string | undefined;
}

export async function addressesOf(client: Client, of: DelayedSelection): Promise<Addresses> {
  const { queue, stream = queue, superStream, exchange = superStream } = of;
  if (superStream === undefined) return { destinations: stream ? [stream] : [], exchange };
  const { partitions } = await client.superStream(superStream).describe();
  return { destinations: [superStream, ...partitions.map((one) => one.stream)], exchange };
}

type List<Item> = (options: { readonly limit: number }) => AsyncIterable<Item>;

async function firstPage<Item>(list: List<Item>, limit = LISTED_MAX): Promise<Found<Item>> {
  const items = await Array.fromAsync(list({ limit }));
  return { items, isCut: items.length === limit };
}

/** Leaves out a parent that is gone, or that the caller may not read. */
async function childrenOf<Parent, Item>(
  parents: Found<Parent>,
  list: (parent: Parent) => Promise<Found<Item>>,
): Promise<Found<Item>> {
  const some = parents.items.slice(0, PARENTS_MAX);
  const pages = await loadEach(some, undefined, (parent) => optional(list(parent)));
  return {
    items: pages.flatMap(({ items }) => items),
    isCut: some.length < parents.items.length || [parents, ...pages].some(({ isCut }) => isCut),
  };
}

function named<Item>(
  { items, isCut }: Found<Item>,
  nameOf: (item: Item) => string | false,
): Found<string> {
  return { items: items.map(nameOf).filter((name) => name !== false), isCut };
}

export interface Routes {
  readonly exchanges: Found<ExchangeInfo>;
  readonly bindings: Found<Binding>;
}

export async function loadRoutes(client: Client): Promise<Routes> {
  const all = await firstPage(client.exchanges);
  const exchanges = {
    ...all,
    items: all.items.filter(({ name }) => !isDirect({ exchange: name })),
  };
  const bindings = await childrenOf(exchanges, ({ name }) =>
    firstPage((options) => client.exchange(name).bindings(options)),
  );
  return { exchanges, bindings };
}

function leadsTo({ destinations, exchange }: Addresses, binding: Binding): boolean {
  const { source, destination, destination_type: type } = binding;
  if (source === exchange) return false;
  return type === 'exchange' ? destination === exchange : destinations.includes(destination);
}

/** The source of each binding that leads to the resource. */
export function bindingSources(to: Addresses, { bindings }: Routes): Found<string> {
  return named(bindings, (one) => leadsTo(to, one) && one.source);
}

/** The destination of each of an exchange's own bindings. */
export function boundDestinations(to: Addresses, { bindings }: Routes): Found<string> {
  const isOutward = ({ source, destination }: Binding): boolean =>
    source === to.exchange && !to.destinations.includes(destination);
  return { ...named(bindings, (one) => isOutward(one) && one.destination), isCut: false };
}

export function alternateUsers({ exchange }: Addresses, { exchanges }: Routes): Found<string> {
  return named(
    exchanges,
    ({ name, effective_settings: settings }) =>
      settings['alternate_exchange']?.value === exchange && name,
  );
}

export async function groupNames(
  client: Client,
  kind: 'stream' | 'superStream',
  name: string,
): Promise<Found<string>> {
  const groups = await firstPage((options) => client[kind](name).groups(options));
  return named(groups, (group) => group.name);
}

export async function scheduleNames(client: Client, to: Addresses): Promise<Found<string>> {
  return named(await firstPage(client.schedules), (schedule) => {
    const { name, state, queue, stream = queue, exchange } = schedule;
    const isAddressed = stream ? to.destinations.includes(stream) : exchange === to.exchange;
    return isAddressed && state !== 'finished' && (stream ?? exchange) !== undefined && name;
  });
}

/** The queues and groups whose dead letters go to the resource, directly or through one of its bindings. */
export async function deadLetterSources(
  client: Client,
  to: Addresses,
  { exchanges, bindings }: Routes,
): Promise<Found<string>> {
  const types = new Map(exchanges.items.map((one) => [one.name, routingTypeOf(one)]));
  const inward = Map.groupBy(
    bindings.items.filter((one) => leadsTo(to, one)),
    ({ source }) => source,
  );
  const sendsThere = (settings: Fields): boolean => {
    const route = deadLetterRouteOf(settings);
    if (route === undefined) return false;
    const reached = queuesOnRoute(route, {
      bindings: inward.get(route.exchange) ?? [],
      type: types.get(route.exchange),
    });
    return route.exchange === to.exchange || reached.some((name) => to.destinations.includes(name));
  };
  const isOther = (name: string): boolean => !to.destinations.includes(name);
  const queues = named(
    await firstPage(client.queues),
    ({ name, effective_settings: settings }) =>
      isOther(name) && sendsThere(effectiveValues(settings)) && name,
  );
  const groups = await childrenOf(await firstPage(client.streams), async ({ name: stream }) =>
    named(
      await firstPage((options) => client.stream(stream).groups(options)),
      ({ name, settings }) => isOther(stream) && sendsThere(settings) && `${stream} / ${name}`,
    ),
  );
  return { items: [...queues.items, ...groups.items], isCut: queues.isCut || groups.isCut };
}
