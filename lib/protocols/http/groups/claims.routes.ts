/** The routes that workers use on any target: receive, ack, nack, release, extend and leave (SPEC S2, S3, S7, S16, S18). */

import { RELEASE } from '../../../core/groups/fail-delivery.ts';
import { READ_BYTES_MAX, SETTLEMENT_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import type { Components } from '../../../services/components.ts';
import type { LeaveRequest } from '../../../services/groups/leave-group.ts';
import type { ReceiveRequest } from '../../../services/groups/receive/receive-request.ts';
import type { Settled } from '../../../services/groups/settle-claim.ts';
import type { SettlementRequest } from '../../../services/groups/settlement-request.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { BINARY_CLAIM_TYPE } from '../../../wire/binary-claim.ts';
import { pollLifetime } from '../access/guard.ts';
import type { Schema } from '../openapi/operation.ts';
import { boundedWait, LARGE_PAGE_BYTES, pageBytesMax } from '../read/page-limits.ts';
import { acceptsBinaryClaim } from '../read/read-format.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { waitMs } from '../schemas/wait.ts';
import { jsonBody } from '../shared/control-body.ts';
import type { RouteRequest } from '../shared/request.ts';
import {
  JSON_HEADERS,
  okResponse,
  type PlainResponse,
  piecesResponse,
  responseHeaders,
} from '../shared/response.ts';
import type { Route } from '../shared/route.ts';
import { defineRoute, json, noContent, rawResponse } from '../shared/route.ts';
import {
  acknowledgeClaimSchema,
  BINARY_CLAIM_FORM,
  extendClaimSchema,
  extended,
  leaveQuery,
  receiveQuerySchema,
  receiveSchema,
  rejectClaimSchema,
  requeueSchema,
  settled,
} from './claim.schemas.ts';
import { acknowledgementOf, leaseMs, receiveOf, rejectionOf, requeueOf } from './claim-body.ts';
import type { Action, Target } from './group-target.ts';
import { operationOf, subpath } from './group-target.ts';
import { receivedFrames } from './received-frames.ts';
import type { ReceivedForm, ReceivedResponse } from './received-json.ts';
import { receivedJson } from './received-json.ts';

type ReceiveOptions = Omit<ReceiveRequest, 'stream' | 'group' | 'partition'>;
type Receive = (options: ReceiveOptions, signal: AbortSignal) => Promise<ReceivedResponse>;

export interface ClaimTarget<Reference>
  extends Target<Reference, 'receive' | 'ack' | 'nack' | 'release' | 'extend' | 'leave'> {
  readonly exampleClaim: string;
  readonly receivedSchema: Schema;
  /** A queue has its own delivery order and nack, and marks redeliveries. */
  readonly isQueue?: true;
  receive(
    components: Components,
    request: Reference & ReceiveOptions,
    signal: AbortSignal,
  ): Promise<ReceivedResponse>;
  readonly settle: Action<Reference, SettlementRequest, Settled>;
  readonly extend: Action<
    Reference,
    { readonly claim: string; readonly leaseMs: number | undefined },
    { readonly deadlineMs: number }
  >;
  /** Resolves to false if there is no such member. */
  readonly leave: Action<Reference, LeaveRequest, boolean>;
}

const RETRIES =
  'A retry of a recent settlement returns `already_settled`. If the lease has expired, or some of the messages were settled differently, the request gets 409 `claim_lost` and settles nothing. An offset that was never in the claim gets 400.';

export function claimRoutes<Reference>(target: ClaimTarget<Reference>): Route[] {
  return [
    defineRoute({
      ...operationOf(
        target,
        'receive',
        target.isQueue
          ? 'Leases the next messages to a member until the deadline. Settle them with the `claim`; unsettled messages return to their place in the queue.'
          : 'Leases a batch of messages to a member until the deadline. A batch holds one kind: messages with an expired lease, retries that are due, or new messages. Settle them with the `claim`; unsettled messages are redelivered.\n\nAt the limit of open claims, which is 2,048 per lane, a receive waits and then gets 429 `too_many_claims`. A member holds at most `max_in_flight` messages.',
      ),
      method: 'POST',
      path: subpath(target, 'receive'),
      permission: 'read',
      query: receiveQuerySchema,
      body: jsonBody(receiveSchema, {
        optional: true,
        example: { member: 'ada', wait: 20 },
        bytesMax: SETTLEMENT_BODY_BYTES_MAX,
      }),
      response: rawResponse({
        200: {
          description: `A batch, possibly empty. If \`Accept\` names \`${BINARY_CLAIM_TYPE}\`, a batch with messages has that type instead. ${BINARY_CLAIM_FORM}`,
          // With a second type, a generated client would make every caller tell the two apart.
          content: { 'application/json': { schema: lazy(target.receivedSchema) } },
        },
      }),
      errors: [...target.errors, 'claim_lost', 'too_many_claims', 'push_enabled', 'not_acceptable'],
      example: { body: '{"member":"grace","max":10}' },
      async handle({ components, params, query, body, request }) {
        const format = query.body_format ?? query.body;
        const receive: Receive = (options, signal) =>
          target.receive(components, { ...target.reference(params), ...options }, signal);
        return respond(request, await receiveAndYield(request, receive, receiveOf(body)), {
          base64: format === 'base64',
          parsed: format === 'parsed',
          isQueue: target.isQueue,
          waited: waitMs(body.wait) > 0,
          bytesMax: request.ingress?.responseBytesMax,
        });
      },
    }),
    ...settlementRoutes(target),
    defineRoute({
      ...operationOf(
        target,
        'leave',
        'Releases the member’s in-flight messages for immediate redelivery. Its claims can no longer be settled.',
      ),
      method: 'DELETE',
      path: subpath(target, 'members/:member'),
      permission: 'read',
      query: leaveQuery,
      response: noContent('The member has left.'),
      errors: [...target.errors, 'member_not_found'],
      async handle({ components, params, query }) {
        const leaving = { member: params.member, isUnstarted: query.unstarted };
        const hasLeft = await target.leave(components, target.reference(params), leaving);
        if (!hasLeft && !query.if_exists) throw memberNotFound(params.member);
      },
    }),
  ];
}

function respond(
  request: RouteRequest,
  received: ReceivedResponse,
  form: ReceivedForm,
): PlainResponse {
  const { delivered } = received;
  if (delivered === undefined || !acceptsBinaryClaim(request.raw.headers.get('accept')))
    return okResponse(receivedJson(received, form), responseHeaders(request, JSON_HEADERS));
  const pieces = receivedFrames(received, delivered, form);
  return piecesResponse(pieces, responseHeaders(request, { 'content-type': BINARY_CLAIM_TYPE }));
}

function settlementRoutes<Reference>(target: ClaimTarget<Reference>): Route[] {
  const claim = target.exampleClaim;
  const bytesMax = SETTLEMENT_BODY_BYTES_MAX;
  const shared = settlementOptions(target);
  return [
    defineRoute({
      ...operationOf(
        target,
        'ack',
        `Marks messages as processed; by default, the whole claim. ${RETRIES}`,
      ),
      ...shared,
      path: subpath(target, 'ack'),
      body: jsonBody(acknowledgeClaimSchema, { example: { claim, through: 0 }, bytesMax }),
      response: json('The settlement.', settled),
      handle: ({ components, params, body }) =>
        target
          .settle(components, target.reference(params), acknowledgementOf(body))
          .then(serializeSettled),
    }),
    nackRoute(target),
    defineRoute({
      ...operationOf(
        target,
        'release',
        `Returns messages that the member has not started. They are ready immediately and keep their delivery count. ${RETRIES}`,
      ),
      ...shared,
      path: subpath(target, 'release'),
      body: jsonBody(acknowledgeClaimSchema, { example: { claim }, bytesMax }),
      response: json('The settlement.', settled),
      async handle({ components, params, body }) {
        const release = { ...acknowledgementOf(body), rejection: RELEASE };
        return serializeSettled(await target.settle(components, target.reference(params), release));
      },
    }),
    defineRoute({
      ...operationOf(target, 'extend', 'Renews the lease of a claim. Never shortens it.'),
      ...shared,
      path: subpath(target, 'extend'),
      body: jsonBody(extendClaimSchema, { example: { claim, lease: '1m' } }),
      response: json('The new deadline.', extended),
      async handle({ components, params, body }) {
        const lease = body.lease === undefined ? undefined : leaseMs(body.lease);
        const extension = { claim: body.claim, leaseMs: lease };
        const { deadlineMs } = await target.extend(components, target.reference(params), extension);
        return { deadline: deadlineMs };
      },
    }),
  ];
}

function settlementOptions<Reference>(target: ClaimTarget<Reference>) {
  return {
    method: 'POST',
    permission: 'read',
    errors: [...target.errors, 'claim_lost'],
    example: { body: JSON.stringify({ claim: target.exampleClaim }) },
  } as const;
}

function nackRoute<Reference>(target: ClaimTarget<Reference>): Route {
  const claim = target.exampleClaim;
  const bytesMax = SETTLEMENT_BODY_BYTES_MAX;
  const shared = settlementOptions(target);
  if (target.isQueue)
    return defineRoute({
      ...operationOf(
        target,
        'nack',
        `Returns messages to their place in the queue, after its \`backoff\` or a \`delay\`, or dead-letters them. Without a \`backoff\`, a nack with a \`reason\` or an \`error_type\` waits 5 s, doubling up to 5 minutes, and any other does not wait. ${RETRIES}`,
      ),
      ...shared,
      path: subpath(target, 'nack'),
      body: jsonBody(requeueSchema, { example: { claim, requeue: false }, bytesMax }),
      response: json('The settlement.', settled),
      handle: ({ components, params, body }) =>
        target.settle(components, target.reference(params), requeueOf(body)).then(serializeSettled),
    });
  return defineRoute({
    ...operationOf(
      target,
      'nack',
      `Marks messages as failed. They are retried after \`backoff\`, up to \`max_attempts\`. \`delay\` postpones them without counting a failure; \`terminal\` marks them dead. ${RETRIES}`,
    ),
    ...shared,
    path: subpath(target, 'nack'),
    body: jsonBody(rejectClaimSchema, {
      example: { claim, offsets: [0], reason: 'no connection' },
      bytesMax,
    }),
    response: json('The settlement.', settled),
    handle: ({ components, params, body }) =>
      target.settle(components, target.reference(params), rejectionOf(body)).then(serializeSettled),
  });
}

function serializeSettled(result: Settled): Json<typeof settled> {
  return {
    settled: result.settled,
    committed: result.committed,
    ...(result.already && { already_settled: true }),
    ...(result.warning && { warnings: [result.warning] }),
  };
}

/** Batch limit for buffered responses, where JSON escaping can turn one byte into six. */
const BUFFERED_BYTES_MAX = 896 * 1024;

export function batchBytesMax(request: RouteRequest): number {
  return Math.min(
    request.ingress?.responseBytesMax === undefined ? READ_BYTES_MAX : BUFFERED_BYTES_MAX,
    pageBytesMax(request),
  );
}

async function receiveAndYield(
  request: RouteRequest,
  receive: Receive,
  input: ReturnType<typeof receiveOf>,
): Promise<ReceivedResponse> {
  const lifetime = input.waitMs > 0 ? pollLifetime(request) : undefined;
  const { signal } = lifetime ?? request.raw;
  const bytesMax = batchBytesMax(request);
  const takeTurn = () => request.turns.pages.take();
  try {
    if (signal.aborted || request.closing.aborted) throw cancelled();
    const skipsLarge = request.ingress !== undefined;
    const requested = { ...boundedWait(request, input), bytesMax, skipsLarge, takeTurn };
    const receiving = () => receive(requested, signal);
    // Receives share their reads and writes, which the request's own view of the store does not see.
    const received = await (lifetime ? receiving() : request.timing.within(receiving));
    const chunks = received.delivered?.chunks ?? [];
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.bytes, 0);
    request.unsent.add(bytes);
    if (bytes > LARGE_PAGE_BYTES) await takeTurn();
    return received;
  } finally {
    lifetime?.end();
  }
}

/** Nothing is claimed after a disconnect or during shutdown (SPEC LR5). */
function cancelled(): LogError {
  return new LogError('the request was cancelled or the service is shutting down; retry it', {
    code: 'unavailable',
    isCancelled: true,
  });
}

function memberNotFound(member: string): LogError {
  return new LogError(`the group has no member ${JSON.stringify(member)}`, {
    code: 'member_not_found',
    details: { member },
  });
}
