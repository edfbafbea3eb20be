/** Read plans: presigned URLs that let a reader fetch objects directly from the store. */

import * as z from 'zod';
import { selectionHash } from '../../../core/consumers/selection.ts';
import { authorizeView } from '../../../services/access/authorize.ts';
import { planRead } from '../../../services/read/plan-read.ts';
import { rollbackWarning } from '../../../services/streams/missed-restore.ts';
import { POSITION_ERRORS, STREAM_ERRORS } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';
import { jsonBody } from '../shared/control-body.ts';
import { defineRoute, json } from '../shared/route.ts';
import { startFields } from './page.schemas.ts';
import { serializeGap } from './page-response.ts';
import { checkStart, startRequest, startSchema } from './read-parameters.schemas.ts';
import { requestSource, SOURCE_HEADER } from './source-header.ts';

const MIB = 1024 * 1024;
const PLAN_BYTES_DEFAULT = 64 * MIB;
/** A plan lists at most 1,000 objects of about 4 MiB. */
const PLAN_BYTES_MAX = 4_096 * MIB;

const planSchema = z.strictObject({
  ...startSchema.shape,
  max_bytes: z.int().min(1).max(PLAN_BYTES_MAX).optional().meta({
    description: 'Maximum logical bytes; the first object may exceed it.',
    default: PLAN_BYTES_DEFAULT,
  }),
});

const plannedObject = lazy(() =>
  z
    .object({
      kind: z
        .enum(['chunks', 'segment'])
        .describe('The chunks of one commit, or a piece of a packed segment.'),
      start: offsetValue('The offset of the first message.'),
      end: offsetValue('The offset after the last message.'),
      timestamp_below: timeValue('Lower bound that replaces any earlier timestamp in the object'),
      url: z.string().describe('A presigned GET URL. Supports range requests.'),
    })
    .meta({ id: 'PlannedObject', description: 'A stored object, in the format of FORMAT.md.' }),
);

const readPlan = lazy(() =>
  z
    .object({
      objects: z.array(plannedObject()),
      next: offsetValue('Pass this as `from` for the next plan.'),
      ...startFields(),
      tail: offsetValue('The offset of the next message to be published.'),
      expires_at: timeValue('Expiry of the URLs'),
    })
    .meta({ id: 'ReadPlan', description: 'Objects holding consecutive messages.' }),
);

export const readPlanRoute = defineRoute({
  id: 'planRead',
  method: 'POST',
  path: '/v1/streams/:stream/read-plan',
  permission: 'read',
  admitsView: 'all_keys',
  tag: 'Read',
  summary: 'Get presigned URLs for a direct read',
  description:
    'Returns URLs of the objects that hold the messages from a position on, so bulk readers bypass the service. The objects are unfiltered: they can contain trimmed messages and `BCC` headers. A store without object URLs returns 404 `not_supported`. A `view` scope without a key also allows this.',
  headers: [SOURCE_HEADER],
  body: jsonBody(() => planSchema, { optional: true, example: { from: 'first' } }),
  response: json('The objects.', readPlan),
  errors: [...STREAM_ERRORS, ...POSITION_ERRORS, 'not_supported'],
  example: { body: '{"from":"first"}' },
  async handle({ principal, components, request, params: { stream }, body }) {
    authorizeView(principal, stream, body);
    const { gap, streamId, objects, expiresMs, timeOutside, isCommitIgnored, rollback, ...rest } =
      await planRead(components, {
        stream,
        principal,
        ...startRequest(body, {
          source: requestSource(request),
          selection: selectionHash(undefined),
        }),
        bytesMax: body.max_bytes ?? PLAN_BYTES_DEFAULT,
      });
    request.warnings.addAll([rollbackWarning(stream, 'from', rollback)]);
    checkStart(request.warnings, body, {
      ...rest,
      timeOutside,
      isCommitIgnored,
      ...(gap && { gap }),
    });
    return {
      ...rest,
      ...(gap && { gap: serializeGap(gap) }),
      stream_id: streamId,
      expires_at: expiresMs,
      objects: objects.map(({ kind, start, end, timeBelowMs, url }) => {
        return { kind, start, end, timestamp_below: timeBelowMs, url };
      }),
    };
  },
});
