/** JSON that is stored as it is, unless it was meant as a message object (SPEC IN24, IN77). */
import { invalid, type LogError } from '../../../services/shared/log-error.ts';
import { decodeBatch } from '../../../services/shared/record-headers.ts';
import { isJsonText, skipSpace } from '../../../wire/json-grammar.ts';
import { scanFields } from '../../../wire/json-text.ts';
import { bufferOf, isNullAt, isObjectAt } from './json-body.ts';
import { intendedField, isBodyField } from './message-object.ts';
import type { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';

/** One of these is in each object that is refused. */
const MARKS = [Buffer.from('"del'), Buffer.from('"json"')];
const DELAY_FIELDS = ['delay_ms', 'deliver_at'];
/** Beside `text` or `base64`, these are also common in plain data. */
const OPTION_FIELDS = [...DELAY_FIELDS, 'key', 'routing_key', 'idempotency_key', 'properties'];
/** Has the first field's name, even with indentation. */
const HEAD_BYTES = 64;
const FIRST_NAME = /^\{\s*"(\w+)"/;

export function addJson(builder: PublishBuilder, body: Uint8Array, fieldPath: string): void {
  builder.add({ body, contentType: 'application/json', isJson: true }, fieldPath);
}

/** The records of one request. A shipper drops a refused batch, so one record that is data makes all of them data. */
export class JsonRecords {
  readonly #builder: PublishBuilder;
  #ignored: IgnoredOption | undefined;

  constructor(builder: PublishBuilder) {
    this.#builder = builder;
  }

  add(body: Uint8Array, fieldPath: string): void {
    addJson(this.#builder, body, fieldPath);
    this.#ignored ??= ignoredOption(body, fieldPath);
  }

  finish(): ParsedPublish {
    const built = this.#builder.finish();
    if (this.#ignored && decodeBatch(built.batch).every(({ body }) => isMessageObject(body)))
      throw mistakenMessage(this.#ignored, built.batch.count);
    return { built, options: {} };
  }
}

/** Accepts any bytes. */
export function refuseMessageObject(body: Uint8Array, fieldPath: string): void {
  const ignored = ignoredOption(body, fieldPath);
  if (ignored) throw mistakenMessage(ignored, 1);
}

/** Whether validated JSON is an object with a body, and only fields of a message. */
export function isMessageObject(source: Uint8Array, start = skipSpace(source, 0)): boolean {
  if (!isObjectAt(source, { start })) return false;
  const names = scanFields(source, start).map(({ name }) => name);
  return names.some(isBodyField) && names.every(intendedField);
}

/** How to publish `count` records that were taken for a mistake. */
function dataAdvice(count: number): string {
  return count === 1
    ? 'add ?raw=true if the object is data'
    : 'add ?key_field= with the name of a field if the objects are data';
}

interface IgnoredOption {
  readonly field: string;
  readonly fieldPath: string;
}

function ignoredOption(body: Uint8Array, fieldPath: string): IgnoredOption | undefined {
  const field = mayBeMessage(body) && isMessageObject(body) ? optionOf(body) : undefined;
  return field === undefined ? undefined : { field, fieldPath };
}

function mistakenMessage({ field, fieldPath }: IgnoredOption, count: number): LogError {
  return invalid(
    field,
    `${fieldPath}: ${field} has no effect, because the whole object would be stored as the body; send {"messages": [...]} as application/json, with ${intendedField(field)} in each, or ${dataAdvice(count)}`,
  );
}

/** Rules out most bodies without parsing them. */
function mayBeMessage(body: Uint8Array): boolean {
  const start = skipSpace(body, 0);
  if (!isObjectAt(body, { start })) return false;
  const bytes = bufferOf(body);
  const [, first = ''] = FIRST_NAME.exec(bytes.toString('latin1', start, start + HEAD_BYTES)) ?? [];
  return (
    intendedField(first) !== undefined &&
    MARKS.some((mark) => bytes.includes(mark)) &&
    isJsonText(body)
  );
}

function optionOf(source: Uint8Array): string | undefined {
  const fields = scanFields(source, 0);
  const options = fields.some(({ name }) => name === 'json') ? OPTION_FIELDS : DELAY_FIELDS;
  return fields.find(
    ({ name, value }) => !isNullAt(source, value) && options.includes(intendedField(name) ?? name),
  )?.name;
}
