/** Reports a missing resource in place of a failed validation (SPEC P11), and says what else has its name. */

import { parseStreamName } from '../../../core/log/ids.ts';
import { parseSuperStreamName } from '../../../core/super-streams/super-stream.ts';
import { LogError, wrongKind } from '../../../services/shared/log-error.ts';
import type { parametersOf } from './path-parameters.ts';
import type { RouteRequest } from './request.ts';

type Lookup = Pick<RouteRequest, 'components' | 'param'>;

/** The error to send for a failed handler. `required` lists the path parameters whose resources must exist. */
export async function reportedError(
  error: unknown,
  required: ReturnType<typeof parametersOf>,
  request: Lookup,
): Promise<unknown> {
  return await explainNotFound(await preferNotFound(error, required, request), request);
}

const VALIDATION_ERRORS: ReadonlySet<string> = new Set([
  'invalid_request',
  'invalid_offset',
  'invalid_filter',
  'invalid_setting',
  'setting_not_supported',
  'invalid_name',
  'not_acceptable',
  'message_too_large',
  'request_too_large',
  'too_many_messages',
  'unsupported_media_type',
]);

/** Checks existence only after validation has failed, which saves a store read on valid requests. */
async function preferNotFound(
  error: unknown,
  parameters: ReturnType<typeof parametersOf>,
  request: Lookup,
): Promise<unknown> {
  if (!(error instanceof LogError) || !VALIDATION_ERRORS.has(error.code)) return error;
  const params: Record<string, unknown> = {};
  try {
    for (const [name, { parse, requireExists }] of parameters) {
      params[name] = parse(request.param(name), name);
      await requireExists?.(request.components, params[name], params);
    }
    return error;
  } catch (missing) {
    return missing;
  }
}

/** Improves the 404 for a name that belongs to another kind of resource. */
async function explainNotFound(error: unknown, request: Lookup): Promise<unknown> {
  if (!(error instanceof LogError)) return error;
  const { code, details, sideEffects } = error;
  if (code !== 'stream_not_found' && code !== 'queue_not_found') return error;
  const expected = code === 'queue_not_found' ? 'queue' : 'stream';
  const other = await otherKind(request, expected).catch(() => undefined);
  if (other === undefined) return error;
  return new LogError(other.message, {
    code,
    details: { ...other.details, ...details },
    hint: other.hint,
    sideEffects,
  });
}

async function otherKind(
  { components, param }: Lookup,
  expected: 'queue' | 'stream',
): Promise<LogError | undefined> {
  const stream = parseStreamName(param(expected));
  if (stream.kind !== 'ok') return undefined;
  const state = await components.log.tail(stream.name);
  if (state !== undefined) {
    const actual = state.settings.queue ? 'queue' : 'stream';
    return actual === expected ? undefined : wrongKind(stream.name, actual, 'not_found');
  }
  const parsed = parseSuperStreamName(param('stream'));
  if (parsed.kind !== 'ok' || !(await components.superStreams.load(parsed.name))) return undefined;
  const [name, partition] = [JSON.stringify(parsed.name), JSON.stringify(`${parsed.name}-0`)];
  return new LogError(`${name} is a super stream; use a partition such as ${partition}`, {
    code: 'not_found',
    details: { actual_kind: 'super_stream' },
    hint: 'use /v1/super-streams for all of them',
  });
}
