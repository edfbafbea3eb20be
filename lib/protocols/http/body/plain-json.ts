/** JSON that is stored as it is, unless it was meant as a message object (SPEC IN24). */
import { invalid } from '../../../services/shared/log-error.ts';
import { isJsonText, skipSpace } from '../../../wire/json-grammar.ts';
import { visitFields } from '../../../wire/json-text.ts';
import { bufferOf, isNullAt, isObjectAt } from './json-body.ts';
import { intendedField, isBodyField } from './message-object.ts';
import type { PublishBuilder } from './publish-builder.ts';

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
  refuseMessageObject(body, fieldPath);
}

/** Accepts any bytes. */
export function refuseMessageObject(body: Uint8Array, fieldPath: string): void {
  const field = mayBeMessage(body) ? optionOf(body) : undefined;
  if (field === undefined) return;
  throw invalid(
    field,
    `${fieldPath}: ${field} has no effect, because the whole object would be stored as the body; send {"messages": [...]} as application/json, with ${intendedField(field)} in each, or add ?raw=true if the object is data`,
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

/** Undefined unless the object has a body, and only fields of a message. */
function optionOf(source: Uint8Array): string | undefined {
  const names: string[] = [];
  const given: string[] = [];
  visitFields(source, 0, ({ name, value }) => {
    names.push(name);
    if (!isNullAt(source, value)) given.push(name);
  });
  if (!names.some(isBodyField) || !names.every(intendedField)) return undefined;
  const options = names.includes('json') ? OPTION_FIELDS : DELAY_FIELDS;
  return given.find((name) => options.includes(intendedField(name) ?? name));
}
