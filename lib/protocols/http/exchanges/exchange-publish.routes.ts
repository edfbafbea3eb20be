/** Publishing through an exchange (SPEC X2-X4, X7, X8, X11, D13). Super streams share its parsing and outcomes. */

import * as z from 'zod';
import { permitsByKey } from '../../../core/access/permission.ts';
import { DELAY_HEADER } from '../../../core/delayed/delay.ts';
import { hasKey, type Idempotency } from '../../../core/log/idempotency.ts';
import type { PublisherClaim } from '../../../core/log/publisher.ts';
import { publicKind } from '../../../core/queues/queue.ts';
import type { Misreading } from '../../../core/warnings/warning.ts';
import type { DelayedReceipt } from '../../../services/delayed/already-held.ts';
import type {
  ExchangeResult,
  RoutedOutcome,
} from '../../../services/exchanges/publish-to-exchange.ts';
import { publishToExchange } from '../../../services/exchanges/publish-to-exchange.ts';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import { refuse } from '../../../services/shared/log-error.ts';
import { mentions } from '../../../services/shared/record-headers.ts';
import { parsePublish } from '../body/parse-publish.ts';
import { unroutedCopies, unusedDelay } from '../body/publish-builder.ts';
import type { PublishQuery } from '../body/publish-options.ts';
import {
  mergeOptions,
  publishExchangeQuerySchema,
  publisherClaim,
  rejectStreamOptions,
} from '../body/publish-options.ts';
import { readBody } from '../body/read-body.ts';
import { keySources, requestIdempotency } from '../body/request-idempotency.ts';
import { EXCHANGE_ERRORS } from '../openapi/operation.ts';
import { reportMissingFields } from '../publish/missing-fields.ts';
import { requireAllTaken, serializeFailure } from '../publish/partial-failure.ts';
import {
  PUBLISH_BODY,
  PUBLISH_HEADERS,
  serializeAlreadyHeld,
  serializePublish,
  serializeReceipts,
  warnDelayedDuplicate,
  warnOfDeduplication,
  warnSkipped,
} from '../publish/publish.schemas.ts';
import { logFields } from '../shared/problem.ts';
import type { RouteRequest } from '../shared/request.ts';
import { defineRoute, json } from '../shared/route.ts';
import { exchangeResult } from './exchange.schemas.ts';
export const exchangePublishRoute = defineRoute({
  id: 'publishToExchange',
  method: 'POST',
  path: '/v1/exchanges/:exchange/messages',
  permission: 'write',
  alsoAdmits: (principal, exchange) => permitsByKey(principal, 'write', { exchange }),
  tag: 'Exchanges',
  summary: 'Publish to an exchange',
  description:
    'Routes each message by its `routing_key` and its `CC` and `BCC` headers, once per destination. Readers do not see `BCC`. Each destination is a separate atomic publish. If one fails, so does the request, and the problem has each outcome in `destinations`. It is a 409 that is not retryable if a retry could store duplicates, but a retryable 503 with `key_field` or `messages_field`. A destination on which the caller has no scope is named `varve.hidden`. If a message reaches no stream or queue, also through an alternate exchange, the request gets 404 `no_route` and nothing is stored, unless it has `mandatory=false`. If a message has more than 500 destinations, the request gets 409 and nothing is stored.\n\nA `delayed` exchange holds messages with `delay_ms`, `deliver_at` or an `x-delay` header (ms), and routes them by the bindings that exist when they are due.',
  query: () =>
    publishExchangeQuerySchema.extend({
      mandatory: z.boolean().optional().meta({
        description:
          'If false, a message that matches no binding is dropped and counted in `unrouted`, instead of failing the request.',
        default: true,
      }),
    }),
  headers: PUBLISH_HEADERS,
  body: PUBLISH_BODY,
  response: json('The outcome for each destination.', exchangeResult),
  errors: [
    ...EXCHANGE_ERRORS,
    'setting_not_supported',
    'internal_exchange',
    'no_route',
    'queue_full',
    'publisher_fenced',
    'idempotency_key_reused',
    'too_many_destinations',
    'message_too_large',
    'too_many_messages',
    'too_many_delayed',
  ],
  example: {
    contentType: 'application/json',
    body: '{"messages":[{"json":{"magnitude":5.1},"routing_key":"eu.quake"}]}',
  },
  async handle({ principal, request, params: { exchange }, query }) {
    refuse(unroutedCopies(request.raw.headers));
    return await takeRoutedPublish(request, query, async (routed, built) => {
      const published = await publishToExchange(request.components, {
        exchange,
        principal,
        ...routed,
        mandatory: query.mandatory ?? true,
        takeTurn: () => request.turns.pages.take(),
      });
      if (
        published.deduplicated.some((index) => !hasKey(routed.idempotency, index)) &&
        (routed.delayed.length > 0 || mentions(routed.batch, `"${DELAY_HEADER}"`))
      )
        warnDelayedDuplicate(request.warnings);
      // The destinations behind a delayed exchange are not known yet.
      const outcomes = published.destinations.map(({ destination, outcome }) =>
        destination.kind === 'stream' ? outcome : {},
      );
      warnOfDeduplication(request.warnings, built, {
        outcomes,
        header: published.deduplicationHeader,
      });
      // The problem does not have the store's own errors.
      for (const error of failuresOf(published)) {
        request.telemetry.error('destination_failed', { ...logFields(request), exchange, error });
      }
      warnSkipped(
        request.warnings,
        published.destinations.map(({ outcome }) => outcome),
      );
      return checkedResult(published, query);
    });
  },
});

export interface RoutedPublish extends Pick<BuiltBatch, 'batch' | 'delayed'> {
  readonly publisher?: PublisherClaim;
  readonly idempotency?: Idempotency;
  readonly mayLackKeys: boolean;
  /** Applies unless a delayed exchange takes a message. */
  readonly unlessDelayed: Misreading | undefined;
}

/** Messages are views of the body, so its memory is held until `publish` returns the response. */
export async function takeRoutedPublish<Result extends object>(
  request: RouteRequest,
  query: PublishQuery,
  publish: (routed: RoutedPublish, built: BuiltBatch) => Promise<Result>,
): Promise<Result> {
  const { headers } = request.raw;
  const body = await readBody(request);
  try {
    const { built, options: inBody } = parsePublish(body.bytes, {
      headers,
      warnings: request.warnings,
      query,
    });
    const options = mergeOptions(query, inBody);
    rejectStreamOptions(options);
    const publisher = publisherClaim(options, built);
    const idempotency = requestIdempotency(built, keySources(headers, query, options));
    const { batch, delayed } = built;
    const routed = {
      batch,
      delayed,
      ...(publisher && { publisher }),
      ...(idempotency && { idempotency }),
      mayLackKeys: query.key_field !== undefined,
      unlessDelayed: delayed.length === 0 ? unusedDelay({ headers, query }) : undefined,
    };
    return { ...(await publish(routed, built)), ...reportMissingFields(request, query, built) };
  } finally {
    body.release();
  }
}

/** Throws unless every message that had to be stored is. */
function checkedResult(result: ExchangeResult, query: PublishQuery) {
  const { routed, destinations, unrouted, deduplicated, repeatable, missing } = result;
  const listed = destinations.map(serializeOutcome);
  const outcomes = destinations.map(({ destination, outcome }) => ({
    name: `destination ${destination.name}`,
    outcome,
  }));
  if (missing)
    outcomes.push({
      name: 'a destination was deleted',
      outcome: { kind: 'rejected', reason: missing },
    });
  requireAllTaken({ outcomes, repeatable, details: { destinations: listed } }, query);
  return {
    routed,
    destinations: listed,
    unrouted,
    ...(deduplicated.length > 0 && { deduplicated }),
    held: serializeReceipts(destinations.flatMap(heldBy)),
    ...serializeAlreadyHeld(
      destinations.flatMap(({ outcome }) => ('published' in outcome ? outcome.published : [])),
    ),
  };
}

function heldBy({ outcome }: RoutedOutcome): readonly DelayedReceipt[] {
  return 'published' in outcome ? outcome.published.held : [];
}

function failuresOf({ destinations }: ExchangeResult): readonly unknown[] {
  return destinations.flatMap(({ outcome }) => (outcome.kind === 'failed' ? [outcome.error] : []));
}

function serializeOutcome({ destination, outcome }: RoutedOutcome) {
  const { kind, name, id } = destination;
  const named = { [publicKind(destination)]: name };
  const own = kind === 'stream' ? { stream_id: id } : { exchange_id: id };
  if ('published' in outcome) {
    const { published } = outcome;
    const {
      held: _,
      already_held: _first,
      stream_id: _id,
      ...fields
    } = serializePublish(published);
    // The offsets of an exchange's delay buffer are internal.
    const reported = kind === 'stream' ? fields : { stored: 0, duplicates: published.duplicates };
    return { ...named, outcome: outcome.kind, ...reported, ...own };
  }
  const nothing = { ...named, outcome: outcome.kind, stored: 0, duplicates: 0, ...own };
  if (outcome.kind === 'already_routed') {
    const nowhere = kind === 'stream' ? { start: null, end: null, timestamp: null } : {};
    return { ...nothing, ...nowhere, outcome: 'duplicate' as const, duplicates: outcome.messages };
  }
  return { ...nothing, outcome: outcome.kind, ...serializeFailure(outcome) };
}
