/** Clients that declare, bind, unbind and delete exchanges while others publish through them. */

import type { Destination, DestinationName } from '../../../lib/core/exchanges/binding.ts';
import { NOT_DELAYED } from '../../../lib/core/exchanges/compiled-exchange.ts';
import { type ExchangeName, exchangeId } from '../../../lib/core/exchanges/exchange.ts';
import { RoutedHeaders } from '../../../lib/core/exchanges/headers-matcher.ts';
import { routeMessage, type StreamDestination } from '../../../lib/core/exchanges/route.ts';
import { binding, exchangeName, settingsOf } from '../../support/exchanges/exchange-steps.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { ROUTING_KEYS } from '../oracle/check-routes.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

/** Few enough that exchanges are bound to each other and names are reused. */
const NAMES = ['e', 'f', 'g'].map(exchangeName);
const EVERYTHING = { prefix: '', startAfter: '', limit: 1_000 };
const COUNT_END = 3;

export async function declareExchange(stage: Stage): Promise<void> {
  const { chance } = stage;
  const entry = {
    name: someName(stage),
    exchangeId: exchangeId(chance.hex128()),
    settings: settingsOf(chance.percent(60) ? 'fanout' : 'direct', {
      ...(chance.percent(40) && { alternateExchange: someName(stage) }),
      autoDelete: chance.percent(15),
    }),
    createdMs: stage.nowMs(),
  };
  await stage.call(({ exchanges }) => exchanges.create(entry));
}

export async function deleteExchange(stage: Stage): Promise<void> {
  const name = someName(stage);
  await stage.call(async ({ exchanges }) => {
    const entry = await exchanges.load(name);
    if (entry !== undefined) await exchanges.remove(name, entry.exchangeId);
  });
}

export async function bind(stage: Stage): Promise<void> {
  const [source, key] = [someName(stage), someKey(stage)];
  const wanted = someDestination(stage);
  await stage.call(async (service) => {
    const entry = await service.exchanges.load(source);
    const destination = await find(service, wanted);
    if (entry === undefined || destination === undefined) return;
    await service.exchanges.bind(entry, binding(destination, key));
  });
}

export async function unbind(stage: Stage): Promise<void> {
  const source = someName(stage);
  const share = stage.chance.below(100);
  await stage.call(async ({ exchanges }) => {
    const entry = await exchanges.load(source);
    const all = entry ? await exchanges.bindings(entry, EVERYTHING) : [];
    const one = all[Math.floor((all.length * share) / 100)];
    if (entry !== undefined && one !== undefined) await exchanges.unbind(entry, one.name);
  });
}

/** Like the service, skips deleted destinations and reports them to the exchange store. */
export async function publishThrough(stage: Stage): Promise<void> {
  const { chance } = stage;
  const [name, key] = [someName(stage), someKey(stage)];
  const count = 1 + chance.below(COUNT_END);
  // Sometimes uses a service that stalls while others rebind.
  const call: Stage['call'] = (work) =>
    chance.percent(25) ? stage.callSlow(work) : stage.call(work);
  await call((service) => routeAndPublish(stage, service, { name, key, count }));
}

export async function routeAndPublish(
  stage: Stage,
  { exchanges, log }: Service,
  { name, key, count }: { name: ExchangeName; key: string; count: number },
): Promise<void> {
  const graph = await exchanges.routes(name);
  if (graph === undefined) return;
  const routed = routeMessage(graph, {
    keys: [key],
    headers: new RoutedHeaders(undefined),
    hold: () => NOT_DELAYED,
  });
  const destinations = routed.kind === 'ok' ? routed.destinations : [];
  const gone: StreamDestination[] = [];
  for (const destination of destinations) {
    const { name: stream, id } = destination;
    const request = { stream, ifStreamId: id, count, timeMs: stage.nowMs() };
    const [outcome] = await publish(stage.oracle, log, [request]);
    if (outcome?.kind === 'reject' && outcome.code === 'stream_not_found') gone.push(destination);
  }
  await graph.pruneBindings(gone);
}

async function find(
  { exchanges, log }: Service,
  wanted: DestinationName,
): Promise<Destination | undefined> {
  if (wanted.kind === 'exchange') {
    const entry = await exchanges.load(wanted.name);
    return entry && { ...wanted, id: entry.exchangeId };
  }
  const state = await log.tail(wanted.name);
  return state && { ...wanted, id: state.streamId };
}

function someDestination(stage: Stage): DestinationName {
  if (stage.chance.percent(50)) return { kind: 'stream', name: stage.stream() };
  return { kind: 'exchange', name: someName(stage) };
}

function someName({ chance }: Stage): ExchangeName {
  const name = NAMES[chance.below(NAMES.length)];
  if (name === undefined) throw new Error('there are names');
  return name;
}

function someKey({ chance }: Stage): string {
  return ROUTING_KEYS[chance.below(ROUTING_KEYS.length)] ?? '';
}
