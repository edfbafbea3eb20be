/** Routes that manage the bindings of an exchange (SPEC X6). */

import { type Principal, permitsByKey } from '../../../core/access/permission.ts';
import type { Binding, DestinationName } from '../../../core/exchanges/binding.ts';
import {
  NO_ARGUMENTS,
  parseArguments,
  storedPropertiesKey,
} from '../../../core/exchanges/binding.ts';
import { CANONICAL_DEPTH_MAX } from '../../../core/exchanges/canonical-json.ts';
import { DEFAULT_EXCHANGE, parseExchangeName } from '../../../core/exchanges/exchange.ts';
import { parseQueueName, parseStreamName } from '../../../core/log/ids.ts';
import { publicKind } from '../../../core/queues/queue.ts';
import { bindingWarnings } from '../../../core/warnings/binding-warnings.ts';
import { authorizeBinding } from '../../../services/access/authorize.ts';
import { authorizeOwner } from '../../../services/access/exclusive-queues.ts';
import { listReadableBindings } from '../../../services/access/readable-lists.ts';
import type { Components } from '../../../services/components.ts';
import {
  type BindingEnds,
  bindExchange,
  unbindExchange,
} from '../../../services/exchanges/bindings.ts';
import type { ExchangeReference } from '../../../services/exchanges/exchanges.ts';
import { rejectDefault } from '../../../services/exchanges/exchanges.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { EXCHANGE_ERRORS } from '../openapi/operation.ts';
import type { Json } from '../schemas/lazy.ts';
import type { JsonDocument } from '../shared/control-body.ts';
import { parsedBody } from '../shared/control-body.ts';
import { listOptions, listQuery, serializePage } from '../shared/lists.ts';
import { validName } from '../shared/path-parameters.ts';
import { validate } from '../shared/query.ts';
import { RawJson } from '../shared/response.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, noContent, upserted } from '../shared/route.ts';
import { binding, bindingList, bindingRequest } from './exchange.schemas.ts';

const LIST = '/v1/exchanges/:exchange/bindings';

const EXAMPLE = { destination_type: 'stream', destination: 'orders', routing_key: 'eu.*' };

export const bindingRoutes: readonly Route[] = [
  defineRoute({
    id: 'listBindings',
    method: 'GET',
    path: LIST,
    permission: 'read',
    tag: 'Exchanges',
    summary: 'List bindings',
    description:
      'Lists the bindings from this exchange to the destinations that the caller may read.',
    query: listQuery,
    response: cacheableJson('A page of bindings.', bindingList),
    errors: [...EXCHANGE_ERRORS, 'forbidden'],
    async handle({ principal, components, params, query }) {
      // Percent-encoded binding names can exceed the usual limit; the store shortens them.
      const { start_after: startAfter = '', ...rest } = query;
      const options = { ...listOptions(/^[!-~]+$/.test(startAfter) ? rest : query), startAfter };
      const page = await listReadableBindings(components, principal, {
        ...options,
        exchange: params.exchange,
      });
      return serializePage(page, (item) => serializeBinding(params.exchange, item));
    },
  }),
  defineRoute({
    id: 'bind',
    method: 'POST',
    path: LIST,
    permission: 'read',
    alsoAdmits: readsByKey,
    administrative: true,
    tag: 'Exchanges',
    summary: 'Create a binding',
    description:
      'Applies to every publish that starts after the response. A destination can be bound several times with different keys or arguments. Repeating a binding has no effect. Also needs `write` on the destination.',
    body: parsedBody(bindingRequest, { example: EXAMPLE }, wantedBinding),
    response: upserted('binding', binding),
    errors: [...EXCHANGE_ERRORS, 'forbidden', 'stream_not_found', 'queue_not_found'],
    example: { body: JSON.stringify(EXAMPLE) },
    async handle({
      principal,
      components,
      params: { exchange: source },
      body,
      request: { warnings },
    }) {
      const request = { principal, source, ...body };
      await authorizeQueue(components, request);
      const bound = await bindExchange(components, request);
      const delayedWindowMs = bound.source.settings.delayed ? bound.windowMs : undefined;
      warnings.addAll(bindingWarnings({ source, routingKey: body.routingKey, delayedWindowMs }));
      return { created: bound.created, value: serializeBinding(source, bound.binding) };
    },
  }),
  defineRoute({
    id: 'unbind',
    method: 'DELETE',
    path: `${LIST}/:kind/:destination/:properties_key`,
    permission: 'read',
    alsoAdmits: readsByKey,
    administrative: true,
    tag: 'Exchanges',
    summary: 'Delete a binding',
    description:
      'The path ends with the binding’s `name`. Deleting a missing binding succeeds. Also needs `write` on the destination.',
    response: noContent('The binding no longer exists.'),
    errors: [...EXCHANGE_ERRORS, 'forbidden'],
    async handle({ principal, components, params }) {
      const request = {
        principal,
        source: params.exchange,
        destination: destinationOf(params.kind, params.destination),
        propertiesKey: storedPropertiesKey(params.properties_key),
      };
      await authorizeQueue(components, request);
      await unbindExchange(components, request);
    },
  }),
];

function readsByKey(principal: Principal, exchange: string): boolean {
  return permitsByKey(principal, 'read', { exchange });
}

/** A binding decides what an exclusive queue receives, so only its owner may change one. */
async function authorizeQueue(
  components: Components,
  { principal, source, destination }: BindingEnds,
): Promise<void> {
  if (destination.kind !== 'queue') return;
  authorizeBinding(principal, source, destination.name);
  await authorizeOwner(components, principal, destination.name);
}

function wantedBinding(body: JsonDocument | undefined) {
  const { destination_type, destination, routing_key } = validate(
    body?.fields ?? {},
    bindingRequest(),
  );
  const args = parseArguments(
    (body?.fields['arguments'] === null ? undefined : body?.textOf('arguments')) ?? NO_ARGUMENTS,
  );
  if (args === undefined) {
    throw invalid(
      'arguments',
      `arguments must not be nested more than ${CANONICAL_DEPTH_MAX} levels deep`,
    );
  }
  return {
    destination: destinationOf(destination_type, destination),
    routingKey: routing_key ?? '',
    arguments: args,
  };
}

function destinationOf(kind: string, name: string): DestinationName {
  if (kind === 'queue') return { kind, name: validName(parseQueueName(name), 'destination') };
  if (kind === 'stream') return { kind, name: validName(parseStreamName(name), 'destination') };
  if (kind !== 'exchange') throw invalid('kind', 'kind must be stream, queue or exchange');
  if (name === DEFAULT_EXCHANGE) return { kind, name: rejectDefault(name) };
  return { kind, name: validName(parseExchangeName(name), 'destination') };
}

function serializeBinding(source: ExchangeReference, entry: Binding): Json<typeof binding> {
  return {
    name: entry.name,
    source,
    destination_type: publicKind(entry.destination),
    destination: entry.destination.name,
    routing_key: entry.routingKey,
    properties_key: entry.propertiesKey,
    arguments: new RawJson(entry.arguments),
  };
}
