/** Turns the description of a resource back into its declaration, so that it can be declared again. */
import { asFields } from '../../wire/fields.ts';
import { apiNames } from '../shared/options.ts';

type Fields = { readonly [name: string]: unknown };

interface DescriptionForm {
  /**
   * Sets of fields that nobody types by hand, each separated by spaces. A description has all fields of one set. In
   * any other input, a reported field is a mistake that the server names.
   */
  readonly evidence: readonly string[];
  /** The fields that report state, separated by spaces. */
  readonly reported: string;
}

const COMMON = 'name created_at effective_settings warnings';

const FORMS = {
  stream: {
    evidence: ['stream_id'],
    reported:
      'stream_id first next messages bytes segments oldest held_by retention groups early_eviction restores deletion delayed',
  },
  superStream: {
    evidence: ['super_stream_id'],
    reported: 'super_stream_id partition_count messages',
  },
  queue: {
    evidence: ['queue_id'],
    reported:
      'queue_id mqtt_subscription published depth ready retrying unacknowledged dead_lettering dropped kept members oldest oldest_age_ms retained_bytes early_eviction waiting_keys_full top_keys push failing_head delayed',
  },
  group: {
    evidence: ['settings name created_at', 'settings lag inflight deferred'],
    reported:
      'stream super_stream group_id committed claimed depth lag ready inflight deferred dead dropped kept waiting_keys_full top_keys oldest push members partitions dead_left_behind clamped',
  },
  exchange: { evidence: ['exchange_id'], reported: 'exchange_id binding_count kept' },
  binding: { evidence: ['properties_key'], reported: 'properties_key source' },
  policy: { evidence: ['name pattern definition apply_to priority'], reported: 'rollout' },
  schedule: { evidence: ['state next last missed'], reported: 'state error next last missed' },
  push: {
    evidence: ['status has_authorization'],
    reported: 'status has_authorization has_headers backlog',
  },
} satisfies Record<string, DescriptionForm>;

/** Reported objects whose name could be taken for a setting, each with a field that shows it to be the report. */
const REPORT_FIELDS: Readonly<Record<string, string>> = {
  push: 'state',
  status: 'state',
  retention: 'kept',
  delayed: 'count',
};

export function isDescription(kind: keyof typeof FORMS, given: object): boolean {
  const has = (name: string): boolean => asFields(given)[name] !== undefined;
  return FORMS[kind].evidence.some((names) => names.split(' ').every(has));
}

/** Returns the API's fields, with their values as they were given. A setting that is given beside a description overrides the described one. */
export function declarationOf(kind: keyof typeof FORMS, given: object): Fields {
  const all = apiNames(given);
  if (!isDescription(kind, given)) return all;
  const { settings, ...fields } = all;
  const mistakes: Record<string, unknown> = {};
  for (const name of `${COMMON} ${FORMS[kind].reported}`.split(' ')) {
    const proof = REPORT_FIELDS[name];
    if (proof && fields[name] && !(proof in asFields(fields[name]))) mistakes[name] = fields[name];
    delete fields[name];
  }
  return { ...mistakes, ...asFields(settings), ...fields };
}
