/** Schemas of exchanges, bindings and routed publishes (SPEC X1-X11). */

import * as z from 'zod';
import { ROUTING_KEY_BYTES_MAX, WEIGHT_MAX } from '../../../core/exchanges/binding.ts';
import { STANDARD_EXCHANGES } from '../../../core/exchanges/exchange.ts';
import { ARGUMENT_FIELDS, EXCHANGE_FIELDS } from '../../../core/exchanges/parse-exchange.ts';
import { alreadyHeldField, delayedReceipt } from '../delayed/delayed.schemas.ts';
import { missingFieldCounts } from '../publish/missing-fields.ts';
import { keptField } from '../queues/kept.ts';
import { lazy, verbatim } from '../schemas/lazy.ts';
import {
  EXCHANGE_NAME_FORM,
  NAME_FORM,
  offsetValue,
  streamIdValue,
  timeValue,
} from '../schemas/log-values.ts';
import { requestFields, requestSchema, responseFields } from '../schemas/settings.ts';
import { listOf } from '../shared/lists.ts';
import { warningList } from '../shared/warnings.ts';
import { effective } from '../streams/stream.schemas.ts';

const option = (name: keyof typeof ARGUMENT_FIELDS) =>
  requestSchema(ARGUMENT_FIELDS[name]).optional().describe(ARGUMENT_FIELDS[name].description);

const args = () =>
  z.strictObject({
    'x-match': option('x-match'),
    hash_on: z.string().min(1).optional().describe(ARGUMENT_FIELDS.hash_on.description),
    hash_property: option('hash_property'),
    dialect: option('dialect'),
    super_stream: option('super_stream'),
  });

export const exchangeDeclaration = lazy(() =>
  z
    .strictObject(
      requestFields(EXCHANGE_FIELDS, {
        type: requestSchema(EXCHANGE_FIELDS.type),
        alternate_exchange: z.string().meta(NAME_FORM).nullish(),
        arguments: args().nullish(),
      }),
    )
    .meta({ id: 'ExchangeDeclaration' }),
);

export const exchange = lazy(() =>
  z
    .object({
      name: z.union([
        z.string().meta({ ...EXCHANGE_NAME_FORM }),
        z.enum([...STANDARD_EXCHANGES.keys()]),
      ]),
      ...responseFields(EXCHANGE_FIELDS, {
        type: requestSchema(EXCHANGE_FIELDS.type),
        delayed: z.boolean(),
        alternate_exchange: z.string().meta(NAME_FORM).nullable(),
        internal: z.boolean(),
        auto_delete: z.boolean(),
        arguments: args(),
      }),
      effective_settings: z
        .object({
          alternate_exchange: effective(z.string().nullable()),
          delayed: effective(z.boolean()),
        })
        .describe('The values in force after policies.'),
      exchange_id: z.string().nullable().describe('Changes if the exchange is recreated.'),
      created_at: timeValue('Creation time').nullable(),
      kept: keptField(),
      warnings: warningList(),
    })
    .meta({ id: 'Exchange' }),
);

export const exchangeList = lazy(() => listOf(exchange()));

const destinationType = (kinds: readonly ['stream', 'queue', 'exchange']) =>
  z.enum(kinds).describe('The type of the destination.');

const destination = () =>
  z.string().meta({ description: 'The name of an existing destination.', ...NAME_FORM });

export const bindingRequest = lazy(() =>
  z
    .strictObject({
      destination_type: destinationType(['stream', 'queue', 'exchange']),
      destination: destination(),
      routing_key: z
        .string()
        .max(ROUTING_KEY_BYTES_MAX)
        .optional()
        .meta({
          description: `The key for \`direct\`, the pattern for \`topic\`, or a weight from 1 to ${WEIGHT_MAX} for \`x-consistent-hash\`.`,
          default: '',
        }),
      arguments: z.record(z.string(), z.unknown()).optional().meta({
        description:
          'For `headers`: the required header values, plus `x-match` (`all` or `any`). Names starting with `x-` are not compared.',
        default: {},
      }),
    })
    .meta({ id: 'BindingRequest' }),
);

export const binding = lazy(() =>
  z
    .object({
      name: z
        .string()
        .describe(
          'Identifies the binding within its exchange. Append it to the bindings path to delete it.',
        ),
      source: z.string(),
      destination_type: destinationType(['stream', 'queue', 'exchange']),
      destination: z.string(),
      routing_key: z.string(),
      arguments: verbatim(z.record(z.string(), z.unknown())),
      properties_key: z
        .string()
        .describe(
          'Derived from the key and arguments. Distinguishes bindings to the same destination.',
        ),
      warnings: warningList(),
    })
    .meta({ id: 'Binding' }),
);

export const bindingList = lazy(() => listOf(binding()));

export function outcomeFields() {
  return {
    stored: z.int().min(0).describe('Number of messages stored.'),
    duplicates: z.int().min(0).describe('Number of messages skipped as duplicates.'),
    start: z.int().min(0).nullable().optional().describe('The offset of the first message.'),
    end: z.int().min(0).nullable().optional().describe('The offset after the last message.'),
    tail: offsetValue('The offset of the next message to be published.').optional(),
    timestamp: timeValue('Timestamp of the messages').nullable().optional(),
    deduplicated: z
      .array(z.int().min(0))
      .optional()
      .describe('Indexes of the messages deduplicated by header value.'),
    code: z.string().optional().describe('The error code, if rejected or failed.'),
    message: z.string().optional().describe('Explains the error and how to fix it.'),
    side_effects: z
      .enum(['none', 'possible'])
      .optional()
      .describe('If rejected or failed: whether messages may have been stored anyway.'),
  };
}

const destinationOutcome = lazy(() =>
  z
    .object({
      stream: z.string().optional().describe('The name of the stream.'),
      queue: z.string().optional().describe('The name of the queue.'),
      stream_id: streamIdValue('Changes if the stream or queue is recreated.').optional(),
      exchange: z.string().optional().describe('The name of the delayed exchange.'),
      exchange_id: z.string().optional().describe('Changes if the exchange is recreated.'),
      outcome: z
        .enum(['stored', 'duplicate', 'held', 'rejected', 'failed'])
        .describe(
          '`duplicate`: all were accepted earlier. `held`: delayed until due. Only in a problem, `rejected`: a stream rule prevented the publish, and `failed`: a storage error.',
        ),
      ...outcomeFields(),
    })
    .meta({ id: 'DestinationOutcome' }),
);

export const exchangeResult = lazy(() =>
  z
    .object({
      routed: z.boolean().describe('True if any destination accepted a message, now or earlier.'),
      destinations: z.array(destinationOutcome()),
      unrouted: z.int().min(0).describe('Number of messages that matched no binding.'),
      deduplicated: z
        .array(z.int().min(0))
        .optional()
        .describe('Indexes of the messages that the exchange deduplicated by header value.'),
      ...missingFieldCounts(),
      held: z.array(delayedReceipt()).describe('The delayed messages.'),
      already_held: alreadyHeldField(),
      warnings: warningList(),
    })
    .meta({ id: 'ExchangeAnswer' }),
);
