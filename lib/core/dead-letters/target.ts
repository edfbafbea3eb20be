/** The dead-letter settings that queues and groups share (SPEC DL1, DL9). */

import { routingKeyError } from '../exchanges/binding.ts';
import { DEFAULT_EXCHANGE, parseExchangeName } from '../exchanges/exchange.ts';
import type { RoutedHeaders } from '../exchanges/headers-matcher.ts';
import { parseQueueName } from '../log/ids.ts';
import { NAME_BYTES_MAX } from '../log/limits.ts';
import type { AliasTable } from '../values/field-aliases.ts';
import {
  type FieldTable,
  type FieldType,
  invalidSetting,
  textType,
  type ValuesOf,
} from '../values/field-table.ts';

export interface DeadLetterTarget {
  /** Empty for the default exchange. */
  readonly exchange: string;
  readonly routingKey?: string;
}

function checkedText(errorOf: (text: string) => string | undefined, min = 0): FieldType<string> {
  const { shape, parse } = textType({ min, max: NAME_BYTES_MAX });
  return {
    shape,
    parse(input, path) {
      const text = parse(input, path);
      const error = errorOf(text);
      if (error !== undefined) throw invalidSetting(path, error);
      return text;
    },
  };
}

export function isDefaultExchange(name: string): boolean {
  return name === '' || name === DEFAULT_EXCHANGE;
}

export const DEAD_LETTER_FIELDS = {
  dead_letter_exchange: {
    type: checkedText((name) => {
      const parsed = parseExchangeName(name);
      return parsed.kind === 'ok' || isDefaultExchange(name) ? undefined : parsed.reason;
    }),
    description:
      'The exchange that receives dead messages. An empty string is the default exchange, which routes by queue or stream name.',
  },
  dead_letter_routing_key: {
    type: checkedText(routingKeyError),
    description:
      'Routes dead messages by this key instead of their own. Needs `dead_letter_exchange`.',
  },
} satisfies FieldTable;

export const DEAD_LETTER_ALIASES = {
  dead_letter_queue: {
    type: checkedText((name) => {
      const parsed = parseQueueName(name);
      return parsed.kind === 'ok' ? routingKeyError(name) : parsed.reason;
    }, 1),
    description:
      'The queue that receives dead messages. Stored and returned as an empty `dead_letter_exchange` with this `dead_letter_routing_key`.',
    expand: (name) => ({
      dead_letter_exchange: name === null ? null : '',
      dead_letter_routing_key: name,
    }),
    isEquivalent: (field, given) => field === 'dead_letter_exchange' && given === DEFAULT_EXCHANGE,
  },
} satisfies AliasTable;

type Values = ValuesOf<typeof DEAD_LETTER_FIELDS>;

export function deadLetterTarget({
  dead_letter_exchange: exchange,
  dead_letter_routing_key: routingKey,
}: Values): { readonly deadLetter?: DeadLetterTarget } {
  return exchange === null
    ? {}
    : { deadLetter: { exchange, ...(routingKey !== null && { routingKey }) } };
}

export function checkDeadLetterFields(values: Values): void {
  if (values.dead_letter_exchange === null && values.dead_letter_routing_key !== null)
    throw invalidSetting(
      'dead_letter_routing_key',
      'needs dead_letter_exchange; use "" for the default exchange',
    );
}

export const REDIRECT_HEADERS = ['x-dead-letter-exchange', 'x-dead-letter-routing-key'] as const;

/** The parts of the target that a message overrides (SPEC DL3). Invalid values are ignored. */
export function redirectOf(headers: RoutedHeaders): Partial<DeadLetterTarget> {
  const [exchange, routingKey] = REDIRECT_HEADERS.map((name) => {
    const value = headers.valueOf(name);
    return typeof value === 'string' && routingKeyError(value) === undefined ? value : undefined;
  });
  return {
    ...(exchange !== undefined && { exchange }),
    ...(routingKey !== undefined && { routingKey }),
  };
}
