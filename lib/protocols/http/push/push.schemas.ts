/** The schemas and serializers of push targets. */

import * as z from 'zod';
import { type Principal, permits } from '../../../core/access/permission.ts';
import type { HandlerError } from '../../../core/groups/failure-reason.ts';
import {
  AUTHORIZATION_PATTERN,
  FUNCTION_PATTERN,
  PUSH_FIELDS,
  RATE_FIELDS,
  SECRET_PATTERN,
  targetFields,
  URL_LENGTH_MAX,
} from '../../../core/push/parse-target.ts';
import type { LastError } from '../../../core/push/push-status.ts';
import { PUSH_FORMATS } from '../../../core/push/target.ts';
import type { Components } from '../../../services/components.ts';
import { type NamedKey, nameFailingKeys } from '../../../services/push/failing-keys.ts';
import type { TargetDescription } from '../../../services/push/manage-target.ts';
import { PUSH_STATES, type PushState } from '../../../services/push/push-state.ts';
import { type NamedSlowKey, nameSlowKeys } from '../../../services/push/slow-keys.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { timeValue } from '../schemas/log-values.ts';
import { requestFields, requestSchema } from '../schemas/settings.ts';
import { warningList } from '../shared/warnings.ts';

export const pushSettings = lazy(() =>
  z
    .strictObject(
      requestFields(PUSH_FIELDS, {
        function: z.string().regex(FUNCTION_PATTERN).nullish(),
        url: z.string().max(URL_LENGTH_MAX).nullish(),
        rate: z
          .strictObject({ ...requestFields(RATE_FIELDS), calls: requestSchema(RATE_FIELDS.calls) })
          .nullish(),
        secrets: z.array(z.string().regex(SECRET_PATTERN)).min(1).max(2).nullish(),
        authorization: z.string().regex(AUTHORIZATION_PATTERN).nullish(),
        headers: z.record(z.string(), z.string()).nullish(),
      }),
    )
    .meta({ id: 'PushSettings', description: 'A push target: one of `function` and `url`.' }),
);

export const handlerError = lazy(() =>
  z
    .object({
      type: z
        .string()
        .optional()
        .describe('The class of the handler’s error, such as `TypeError`.'),
      message: z
        .string()
        .optional()
        .describe(
          'The message of a function that threw, cut to 255 bytes. Other handlers give theirs as the `reason`.',
        ),
      request_id: z.string().optional().describe('Finds the invocation in the function’s logs.'),
      response: z
        .string()
        .optional()
        .describe(
          'The first 255 bytes of a URL’s response, with secrets redacted. Needs `tag:push`, and is left out of the description of a group or queue.',
        ),
    })
    .meta({ id: 'HandlerError', description: 'What a handler said about a failure.' }),
);

/** The field `error`, if there is anything to show. A response needs a `reader` who may see it (SPEC PU19). */
export function serializeError(
  { type, message, requestId, response }: HandlerError = {},
  reader?: Principal,
): { readonly error?: Json<typeof handlerError> } {
  const error = {
    ...(type && { type }),
    ...(message && { message }),
    ...(requestId && { request_id: requestId }),
    ...(response && reader && permits(reader, 'push') && { response }),
  };
  return Object.keys(error).length > 0 ? { error } : {};
}

function lastErrorField(when: string) {
  return z.object({
    at: timeValue(when),
    code: z.string().describe('Such as `http_503`, `timeout` or `function_error`.'),
    error: handlerError().optional(),
  });
}

function failingKeysField() {
  return z
    .array(
      z.object({
        key: z.string().nullable().describe('Null for the messages without a key.'),
        stream: z.string().describe('The stream, partition or queue.'),
        offset: z.int().min(0).describe('A message of the key that keeps failing.'),
        failing_since: timeValue('When that message first failed, as far as is known'),
        probed: z.boolean().describe('Retries get only probes, until a call of any key succeeds.'),
        last_error: lastErrorField('When it happened'),
      }),
    )
    .optional()
    .describe(
      'With `fairness: key`, in the response to a `GET`: up to five keys that have messages and whose calls keep failing, the latest failure first.',
    );
}

function slowKeysField() {
  return z
    .array(
      z.object({
        key: z.string().nullable().describe('Null for the messages without a key.'),
        inflight: z.int().min(1).describe('Its messages in calls that have been open for 2 s.'),
      }),
    )
    .optional()
    .describe(
      'With `fairness: key`, in the response to a `GET` of a group or queue, while slow calls hold up other keys: up to five keys of those calls. A key can be listed only because it shares a call with a slow one.',
    );
}

export const pushStatus = lazy(() =>
  z
    .object({
      state: z
        .enum(PUSH_STATES)
        .describe('An `unavailable` target gets only probes, and a `paused` one no calls.'),
      retry_at: timeValue('When an unavailable target is called again').nullable(),
      failing_since: timeValue(
        'Present if several calls have failed since this time, and none has succeeded',
      ).optional(),
      last_error: lastErrorField('When it happened, to within a minute').nullable(),
      failing_keys: failingKeysField(),
      slow_keys: slowKeysField(),
      refused_messages: z
        .array(
          z.object({
            stream: z.string().describe('The stream, partition or queue.'),
            offset: z.int().min(0),
            code: z.string().describe('Such as `http_429` or `payload_too_large`.'),
            retry_at: timeValue('When it is tried again, unless it is dead').nullable(),
          }),
        )
        .optional()
        .describe(
          'The latest ten messages that the target refuses while it takes others, or that are too large to send.',
        ),
    })
    .meta({ id: 'PushStatus', description: 'The state of a push target.' }),
);

/** The field that the description of a group or queue has. */
export function pushField() {
  return { push: pushStatus().optional().describe('Present if there is a push target.') };
}

export const setQuery = lazy(() =>
  z.strictObject({
    if_absent: z
      .boolean()
      .optional()
      .describe(
        'Returns 409 `push_enabled` instead of replacing a target that has another destination.',
      ),
  }),
);

export function backlogField() {
  return z
    .int()
    .min(0)
    .optional()
    .describe(
      'When a target is set: the unfinished messages that it starts with. A group’s filter can pass over some of them.',
    );
}

export const pushTarget = lazy(() =>
  z
    .object({
      function: z.string().nullable(),
      url: z.string().nullable().describe('Cut to its origin for a caller without `tag:push`.'),
      format: z.enum(PUSH_FORMATS),
      batch_size: z.int().min(1).nullable().describe('Null unless it was set.'),
      batch_window: z.string(),
      concurrency: z.int().min(1),
      rate: z.object({ calls: z.int().min(1), per: z.string() }).nullable(),
      timeout: z.string(),
      paused: z.boolean(),
      has_authorization: z.boolean(),
      has_headers: z.boolean(),
      secrets: z
        .array(z.string())
        .optional()
        .describe('Only in the response to the request that generated the key.'),
      status: pushStatus(),
      backlog: backlogField(),
      warnings: warningList(),
    })
    .meta({ id: 'PushTarget', description: 'A push target and its state.' }),
);

function serializeLastError({ atMs, code, error }: LastError, reader?: Principal) {
  return { at: atMs, code, ...serializeError(error, reader) };
}

function serializeKey(named: NamedKey, reader?: Principal) {
  return {
    key: named.key,
    stream: named.stream,
    offset: named.offset,
    failing_since: named.sinceMs,
    probed: named.isProbed,
    last_error: serializeLastError(named.lastError, reader),
  };
}

function serializeStatus(
  { state, retryAtMs, failingSinceMs, lastError, refused = [] }: PushState,
  failingKeys: readonly NamedKey[] = [],
  reader?: Principal,
): Json<typeof pushStatus> {
  return {
    state,
    retry_at: retryAtMs ?? null,
    ...(failingSinceMs !== undefined && { failing_since: failingSinceMs }),
    last_error: lastError ? serializeLastError(lastError, reader) : null,
    ...(failingKeys.length > 0 && {
      failing_keys: failingKeys.map((key) => serializeKey(key, reader)),
    }),
    ...(refused.length > 0 && {
      refused_messages: refused.map(({ retryAtMs: atMs = null, ...message }) => ({
        ...message,
        retry_at: atMs,
      })),
    }),
  };
}

export function serializePush({ push }: { readonly push?: PushState | undefined }) {
  return push && { push: serializeStatus(push) };
}

/** Only for routes that need `read`. */
export async function serializePushWithKeys(
  components: Components,
  { push }: { readonly push?: PushState | undefined },
) {
  if (push === undefined) return undefined;
  const [failingKeys, slowKeys] = await Promise.all([
    nameFailingKeys(components, push),
    nameSlowKeys(components, push),
  ]);
  return { push: { ...serializeStatus(push, failingKeys), ...serializeSlowKeys(slowKeys) } };
}

function serializeSlowKeys(
  keys: readonly NamedSlowKey[],
): Pick<Json<typeof pushStatus>, 'slow_keys'> {
  if (keys.length === 0) return {};
  return { slow_keys: keys.map(({ key, inFlight }) => ({ key, inflight: inFlight })) };
}

export function serializeTarget(
  { target, status, failingKeys, hasNewSecret }: TargetDescription,
  reader: Principal,
): Json<typeof pushTarget> {
  return {
    ...targetFields(target),
    has_authorization: target.authorization !== undefined,
    has_headers: target.headers !== undefined,
    ...(hasNewSecret && { secrets: [...target.secrets] }),
    status: serializeStatus(status, failingKeys, reader),
  };
}
