/** Routes that manage exchanges (SPEC X5, X9, X10). */

import { DEFAULT_EXCHANGE, type ExchangeSettings } from '../../../core/exchanges/exchange.ts';
import { exchangeFields, parseExchange } from '../../../core/exchanges/parse-exchange.ts';
import { settingSource } from '../../../core/policies/applied-policy.ts';
import type { ExchangeEntry } from '../../../ports/exchanges.ts';
import { listReadable } from '../../../services/access/readable-lists.ts';
import {
  declareExchange,
  deleteExchange,
  listExchanges,
  loadExchange,
} from '../../../services/exchanges/exchanges.ts';
import { checkNewResource } from '../../../services/policies/check-shadows.ts';
import { exchangeNotFound } from '../../../services/shared/log-error.ts';
import { hideSettings } from '../access/hide-settings.ts';
import { EXCHANGE_ERRORS, SETTING_ERRORS, STORE_ERRORS } from '../openapi/operation.ts';
import { serializeKept } from '../queues/kept.ts';
import type { Json } from '../schemas/lazy.ts';
import { checkExchange } from '../shared/check-declared.ts';
import { accepted, parsedBody } from '../shared/control-body.ts';
import { deleteQuery, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, noContent, upserted } from '../shared/route.ts';
import { exchange, exchangeDeclaration, exchangeList } from './exchange.schemas.ts';

const LIST = '/v1/exchanges';

const PATH = `${LIST}/:exchange`;

/** The default exchange is built in, not stored. */
const DEFAULT_FIELDS = {
  name: DEFAULT_EXCHANGE,
  ...exchangeFields({ type: 'direct', internal: false, autoDelete: false }),
  effective_settings: serializeEffective({}),
  exchange_id: null,
  created_at: null,
};

export const exchangeRoutes: readonly Route[] = [
  defineRoute({
    id: 'listExchanges',
    method: 'GET',
    path: LIST,
    permission: 'authenticated',
    tag: 'Exchanges',
    summary: 'List exchanges',
    description: 'The default exchange is not listed.',
    query: listQuery,
    response: cacheableJson('A page of exchanges.', exchangeList),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    async handle({ principal, components, query }) {
      const page = await listReadable(principal, listOptions(query), (part) =>
        listExchanges(components, part),
      );
      return hideSettings(principal, serializePage(page, serializeEntry));
    },
  }),
  defineRoute({
    id: 'declareExchange',
    method: 'PUT',
    path: PATH,
    permission: 'configure',
    tag: 'Exchanges',
    summary: 'Declare an exchange',
    description:
      'Creates the exchange if it is missing. If it exists with different settings, returns 409 `settings_mismatch` with the first difference.',
    body: parsedBody(
      exchangeDeclaration,
      { example: { type: 'topic' } },
      (body) => accepted(parseExchange(body?.fields ?? {})).settings,
    ),
    response: upserted('exchange', exchange),
    errors: [...STORE_ERRORS, 'forbidden', ...SETTING_ERRORS, 'settings_mismatch', 'name_taken'],
    example: { body: '{"type":"topic"}' },
    mayBeMissing: true,
    async handle({ principal, components, params, body, request }) {
      await checkExchange(request, params.exchange);
      const declaration = { principal, settings: body, checksName: true };
      const { created, entry } = await declareExchange(components, params.exchange, declaration);
      if (created)
        request.warnings.addAll(
          await checkNewResource(components, { kind: 'exchanges', name: entry.name }),
        );
      return { created, value: hideSettings(principal, serializeEntry(entry)) };
    },
  }),
  defineRoute({
    id: 'getExchange',
    method: 'GET',
    path: PATH,
    permission: 'read',
    tag: 'Exchanges',
    summary: 'Get an exchange',
    description: 'Returns the exchange as declared, and the settings that policies can change.',
    response: cacheableJson('The exchange.', exchange),
    errors: EXCHANGE_ERRORS,
    async handle({ principal, components, params }) {
      if (params.exchange === DEFAULT_EXCHANGE) return DEFAULT_FIELDS;
      const entry = await loadExchange(components, params.exchange);
      const source = { kind: 'exchange', name: entry.name, id: entry.exchangeId } as const;
      return {
        ...hideSettings(principal, serializeEntry(entry)),
        ...(await serializeKept(components, [source])),
      };
    },
  }),
  defineRoute({
    id: 'deleteExchange',
    method: 'DELETE',
    path: PATH,
    permission: 'configure',
    tag: 'Exchanges',
    summary: 'Delete an exchange',
    description: 'Immediately deletes the exchange and all bindings from and to it.',
    query: deleteQuery,
    response: noContent('The exchange no longer exists.'),
    errors: [...EXCHANGE_ERRORS, 'forbidden'],
    example: { query: 'if_exists=true' },
    mayBeMissing: true,
    async handle({ components, params, query }) {
      const removed = await deleteExchange(components, params.exchange);
      if (!removed && !query.if_exists) throw exchangeNotFound(params.exchange);
    },
  }),
];

function serializeEntry({
  name,
  exchangeId,
  settings,
  createdMs,
}: ExchangeEntry): Json<typeof exchange> {
  return {
    name,
    ...exchangeFields(settings),
    effective_settings: serializeEffective(settings),
    exchange_id: exchangeId,
    created_at: createdMs,
  };
}

function serializeEffective(
  settings: Partial<ExchangeSettings>,
): Json<typeof exchange>['effective_settings'] {
  const { declared = settings, policy, alternateExchange = null, delayed } = settings;
  return {
    alternate_exchange: {
      value: alternateExchange,
      source: settingSource('alternate_exchange', declared.alternateExchange, policy),
    },
    delayed: {
      value: delayed !== undefined,
      source: settingSource('delayed_message', declared.delayed, policy),
    },
  };
}
