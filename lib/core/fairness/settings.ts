/** The settings of fair delivery, which queues and groups share (SPEC K1). */
import {
  enumType,
  type Fields,
  type FieldTable,
  integerType,
  invalidSetting,
  type RejectedSetting,
  tryParse,
  type ValuesOf,
} from '../log/field-table.ts';

export interface Fairness {
  readonly fairness?: 'key';
  /** Over all members. Set only together with `fairness`. */
  readonly maxInFlightPerKey?: number;
}

export const FAIRNESS_FIELDS = {
  fairness: {
    type: enumType(['none', 'key']),
    default: 'none',
    description:
      'With `key`, the keys that have waiting messages take turns, so that the backlog of one does not delay the others. Up to 128 keys take turns at a time.',
  },
  max_in_flight_per_key: {
    type: integerType({ min: 1, max: 100_000 }),
    description:
      'Maximum number of unsettled messages with one key, over all members; on a super stream, per partition. Sets `fairness` to `key`. Unlimited if unset.',
  },
} satisfies FieldTable;

type FairnessValues = ValuesOf<typeof FAIRNESS_FIELDS>;

export function fairnessOf({ fairness, max_in_flight_per_key: limit }: FairnessValues): Fairness {
  if (limit !== null) return { fairness: 'key', maxInFlightPerKey: limit };
  return fairness === 'key' ? { fairness } : {};
}

/** The field that an error about these settings names. */
function fairnessField({ maxInFlightPerKey }: Fairness): string {
  return maxInFlightPerKey === undefined ? 'fairness' : 'max_in_flight_per_key';
}

/** `orders` says for each setting that prescribes another delivery order whether it is in use. */
export function checkFairness(
  values: FairnessValues,
  orders: Readonly<Record<string, boolean>>,
): void {
  const settings = fairnessOf(values);
  const other = Object.keys(orders).find((name) => orders[name]);
  if (settings.fairness && other !== undefined)
    throw invalidSetting(
      fairnessField(settings),
      `cannot be combined with ${other}, which sets another delivery order; remove one of them`,
    );
}

/** Rejects an update that turns fairness off and keeps the limit, which would turn it on again. */
export function checkFairnessUpdate(
  before: Fields,
  update: Fields,
): { readonly kind: 'ok' } | RejectedSetting {
  return tryParse(() => {
    const isTurnedOff = update['fairness'] === 'none' || update['fairness'] === null;
    const limit = before['max_in_flight_per_key'];
    if (isTurnedOff && limit && { ...before, ...update }['max_in_flight_per_key'])
      throw invalidSetting(
        'fairness',
        'must be key while max_in_flight_per_key is set; remove that limit in the same update',
      );
    return {};
  });
}
