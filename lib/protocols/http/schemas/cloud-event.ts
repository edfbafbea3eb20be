/** The schema of a CloudEvents 1.0 JSON event. Core validates attributes; a property test keeps the two in sync. */
import * as z from 'zod';
import { parseAttribute } from '../../../core/log/event-attribute.ts';
import { CONTENT_TYPE_BYTES_MAX } from '../../../core/log/limits.ts';
import { isJsonData } from '../shared/event-data.ts';
import { lazy } from './lazy.ts';
import { base64Value, CONTENT_TYPE_FORM } from './log-values.ts';

/** Excludes control characters and noncharacters. A pattern cannot express those above U+FFFF. */
const CHARACTER = '[^\\u0000-\\u001f\\u007f-\\u009f\\ufdd0-\\ufdef\\ufffe\\uffff]';

interface AttributeForm {
  readonly description: string;
  readonly [keyword: string]: unknown;
}

function attribute(name: string, form: AttributeForm) {
  return z
    .string()
    .refine((text) => parseAttribute(name, text).kind === 'ok')
    .meta({ pattern: `^${CHARACTER}+$`, ...form });
}

function optional(name: string, form: AttributeForm) {
  return attribute(name, form).nullable().optional().describe(form.description);
}

const extension = () =>
  z.union([
    z
      .string()
      .refine((text) => parseAttribute('extension', text).kind === 'ok')
      .meta({ pattern: `^${CHARACTER}*$` }),
    z.boolean(),
    z.int32(),
    z.null(),
  ]);

/** Cross-field constraints. */
function isComplete(event: { readonly [name: string]: unknown }): boolean {
  const { data, datacontenttype: type, data_base64: base64 } = event;
  const names = Object.keys(event).every((name) => name === 'data_base64' || NAME.test(name));
  const isText = typeof type === 'string' && !isJsonData(type);
  const isDataValid = data == null || (base64 == null && (!isText || typeof data === 'string'));
  return names && isDataValid;
}

const NAME = /^[a-z0-9]+$/;

export const cloudEvent = lazy(() =>
  z
    .object({
      specversion: z.literal('1.0'),
      id: attribute('id', { description: 'Unique within the source.' }),
      source: attribute('source', { description: 'A URI reference.', format: 'uri-reference' }),
      type: attribute('type', { description: 'The event type.' }),
      subject: optional('subject', { description: 'The subject of the event within its source.' }),
      time: optional('time', { description: 'RFC 3339.', format: 'date-time' }),
      dataschema: optional('dataschema', { description: 'A URI.', format: 'uri' }),
      datacontenttype: optional('datacontenttype', {
        description:
          'Defaults to application/json, or application/octet-stream with `data_base64`.',
        ...CONTENT_TYPE_FORM,
        maxLength: CONTENT_TYPE_BYTES_MAX,
      }),
      partitionkey: optional('partitionkey', { description: 'The key of the message.' }),
      data: z
        .unknown()
        .optional()
        .describe('Any JSON, kept byte for byte. Must be a string for non-JSON content types.'),
      data_base64: base64Value().nullable().optional().describe('Binary data, instead of `data`.'),
    })
    .catchall(extension())
    .refine(isComplete)
    .meta({
      id: 'CloudEvent',
      description:
        'A CloudEvents 1.0 event. Other fields named with a-z and digits are extensions.',
      propertyNames: { pattern: '^(?:[a-z0-9]+|data_base64)$' },
      not: {
        required: ['data', 'data_base64'],
        properties: { data: { not: { type: 'null' } }, data_base64: { type: 'string' } },
      },
    }),
);
