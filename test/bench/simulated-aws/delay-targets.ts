/** Declares the streams, queues and delayed exchanges that hold a row's messages, each on a chosen shard. */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { bindExchange } from '../../../lib/services/exchanges/bindings.ts';
import { declareExchange } from '../../../lib/services/exchanges/exchanges.ts';
import { publishToExchange } from '../../../lib/services/exchanges/publish-to-exchange.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { TIMER_SHARDS, timerShard } from '../../../lib/stores/aws/shared/table-key.ts';
import { settingsOf } from '../../support/exchanges/exchange-steps.ts';
import { range } from '../../support/read/read-steps.ts';

export interface Route {
  /** Of the destinations. A stream by default. */
  readonly kind?: 'stream' | 'queue';
  readonly settings?: object;
  /** A delayed exchange holds the messages, and copies each to this many destinations. */
  readonly bindings?: number;
}

/** The targets take the shards in turn, from the first on. */
export async function declareTargets(setUp, { count, prefix, route = {} }) {
  const declare = route.bindings ? declareDelayedExchange : declareDestination;
  const targets = [];
  for (let tried = 0; targets.length < count; tried++) {
    const target = await declare(setUp, `${prefix}-${tried}`, route);
    if (timerShard(target.id) === targets.length % TIMER_SHARDS) targets.push(target);
  }
  return targets;
}

async function declareDestination(setUp, name: string, { kind, settings = {} }: Route) {
  if (kind === 'queue') await declareQueue(setUp, name, { principal, settings });
  else await declareStream(setUp, name, settings);
  const { streamId: id } = await setUp.log.tail(name);
  const publish = (api, request) =>
    kind === 'queue'
      ? publishToQueue(api, { ...request, queue: name, principal })
      : publishMessages(api, { ...request, stream: name });
  return { kind: 'stream', name, id, destinations: [name], publish };
}

async function declareDelayedExchange(setUp, name: string, route: Route) {
  const settings = settingsOf('fanout', { delayed: 'setting' });
  const { entry } = await declareExchange(setUp, name, { principal, settings });
  const destinations = range(0, route.bindings).map((at) => `${name}-${at}`);
  for (const destination of destinations) {
    await declareDestination(setUp, destination, route);
    await bindExchange(setUp, {
      principal,
      source: name,
      destination: { kind: route.kind ?? 'stream', name: destination },
      routingKey: '',
      arguments: '{}',
    });
  }
  async function publish(api, request) {
    const takeTurn = async () => {};
    const result = await publishToExchange(api, {
      ...request,
      exchange: name,
      principal,
      takeTurn,
    });
    return result.destinations[0].outcome.published;
  }
  return { kind: 'exchange', name, id: entry.exchangeId, destinations, publish };
}
