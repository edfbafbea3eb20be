/** Group schemas (SPEC S1-S16). Settings come from the field table in core. */

import * as z from 'zod';
import {
  GROUP_FIELDS,
  GROUP_INPUT,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
} from '../../../core/groups/parse-group.ts';
import { GLOBS_MAX } from '../../../core/groups/routing-key-globs.ts';
import { pushField } from '../push/push.schemas.ts';
import { keptField } from '../queues/kept.ts';
import { FILTER_FORMS, MATCH_FORM } from '../schemas/filter-forms.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';
import { POSITION_FORMS } from '../schemas/position-forms.ts';
import { requestFields, responseFields } from '../schemas/settings.ts';
import { listOf } from '../shared/lists.ts';
import { warningList } from '../shared/warnings.ts';
import { keysFullField, topKeysField } from './top-keys.ts';

const START =
  'The initial position, in any form that a read accepts, or `group:NAME` for the oldest unfinished message of that group. Ignored if the group exists.';

export const LEASE_BOUNDS = { min: LEASE_MS_MIN, max: LEASE_MS_MAX } as const;

export function leftBehindField() {
  return z
    .int()
    .min(0)
    .optional()
    .describe(
      'When a group is created at `group:NAME`: the dead messages of that group that precede the start.',
    );
}

function settingFields() {
  return requestFields(GROUP_INPUT, {
    filter: z
      .unknown()
      .optional()
      .meta({ ...FILTER_FORMS, anyOf: [...FILTER_FORMS.anyOf, { type: 'null' }] }),
    match: z.string().nullish().meta(MATCH_FORM),
    routing_key_globs: z.array(z.string()).max(GLOBS_MAX).nullish(),
  });
}

export const groupDeclaration = lazy(() =>
  z
    .strictObject({
      start: z
        .union([z.string(), z.int()])
        .nullish()
        .meta({
          description: START,
          anyOf: [
            ...POSITION_FORMS.anyOf,
            { type: 'string', pattern: '^group:.+$' },
            { type: 'null' },
          ],
          default: 'first',
        }),
      ...settingFields(),
    })
    .meta({ id: 'GroupDeclaration' }),
);

export const groupChange = lazy(() => z.strictObject(settingFields()).meta({ id: 'GroupChange' }));

export function groupSettingsSchema() {
  return z
    .object(
      responseFields(GROUP_FIELDS, {
        filter: z.unknown().describe('The filter as written, or null.'),
        match: z.enum(['all', 'any']),
        routing_key_globs: z.array(z.string()),
      }),
    )
    .describe('The settings, including defaults.');
}

export function groupIdValue() {
  return z
    .string()
    .regex(/^[0-9a-f]{32}$/)
    .describe('Changes if the group is recreated.');
}

function entryFields() {
  return {
    name: z.string(),
    stream: z.string(),
    group_id: groupIdValue(),
    created_at: timeValue('Creation time'),
    settings: groupSettingsSchema(),
  };
}

export const groupEntry = lazy(() =>
  z
    .object(entryFields())
    .extend({
      warnings: warningList(),
      dead_left_behind: leftBehindField(),
      clamped: z
        .literal(true)
        .optional()
        .describe('`start` was past the end, so the new group starts at the end.'),
    })
    .meta({ id: 'GroupEntry', description: 'A group and its settings.' }),
);

const committed = () =>
  offsetValue(
    'All lower offsets are acknowledged, filtered out or tracked as deliveries. Retention may advance to here.',
  );
const claimed = () => offsetValue('All lower offsets were delivered or filtered out.');
const count = (description: string) => z.int().min(0).describe(description);
const lagMessages = () => count('Retained messages from `committed` on.');
const inflight = () => count('Number of leased messages.');

export const groupList = lazy(() =>
  listOf(
    z.object({
      ...entryFields(),
      committed: committed(),
      claimed: claimed(),
      lag: z.object({ messages: lagMessages() }),
      inflight: inflight(),
    }),
  ),
);

export const groupMember = lazy(() =>
  z
    .object({
      member: z.string().nullable().describe('The member name; briefly null after joining.'),
      until: timeValue('Membership expiry'),
      active: z.boolean().describe('Whether the member can receive messages.'),
      inflight: inflight(),
      claims: count('Number of open claims.'),
    })
    .meta({ id: 'GroupMember' }),
);

export const memberList = lazy(() =>
  z.object({
    items: z.array(groupMember()).describe('In join order.'),
    has_more: z.literal(false),
  }),
);

export function countFields() {
  return {
    depth: count(
      'The backlog: messages that are neither finished nor dead, including those that the filter has yet to pass over.',
    ),
    lag: z.object({
      messages: lagMessages(),
      ms: count('Age of the first of those messages in ms, or 0.'),
    }),
    ready: count(
      'Messages awaiting redelivery: failed, postponed, released or with an expired lease.',
    ),
    inflight: inflight(),
    deferred: count('Messages blocked by an earlier message with the same key.'),
    dead: count('Messages that are redelivered only after a redrive.'),
    dropped: count(
      'Messages that retention or a trim removed, or storage lost, before the group had finished them.',
    ),
  };
}

export function progressFields() {
  return {
    committed: committed(),
    claimed: claimed(),
    ...countFields(),
    waiting_keys_full: keysFullField(),
    oldest: z
      .object({
        offset: offsetValue('The first offset that is neither acknowledged nor dead.'),
        timestamp: timeValue('Message timestamp (null if no longer retained)').nullable(),
      })
      .nullable(),
  };
}

export const groupDescription = lazy(() =>
  z
    .object({
      ...entryFields(),
      ...progressFields(),
      kept: keptField(),
      top_keys: topKeysField(),
      ...pushField(),
      warnings: warningList(),
      members: z.array(groupMember()).describe('Current members, in join order.'),
    })
    .meta({ id: 'GroupDescription', description: 'A group and its progress.' }),
);
