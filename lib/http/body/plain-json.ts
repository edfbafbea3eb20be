/** JSON that is stored as it is, and a warning if it was meant as a delayed message object (SPEC IN24). */
import { isJsonText, skipSpace } from '../../wire/json-grammar.ts';
import { visitFields } from '../../wire/json-text.ts';
import type { Warnings } from '../shared/warnings.ts';
import { bufferOf, isNullAt, isObjectAt } from './json-body.ts';
import { intendedField, isBodyField } from './message-object.ts';
import type { PublishBuilder } from './publish-builder.ts';

/** Starts the name of each delay field. */
const DELAY_MARK = Buffer.from('"del');
/** Has the first field's name, even with indentation. */
const HEAD_BYTES = 64;
const FIRST_NAME = /^\{\s*"(\w+)"/;

export function addJson(builder: PublishBuilder, body: Uint8Array, fieldPath: string): void {
  builder.add({ body, contentType: 'application/json', isJson: true }, fieldPath);
  checkStoredDelay(body, builder.warnings);
}

/** Accepts any bytes. */
export function checkStoredDelay(body: Uint8Array, warnings: Warnings): void {
  const field = mayBeMessage(body) ? delayFieldOf(body) : undefined;
  if (field === undefined) return;
  warnings.add(
    'message_stored_as_body',
    field,
    `${field} has no effect, because the whole object was stored as the body; to delay the message, send {"messages": [...]} as application/json, with ${intendedField(field)} in each, or add ?raw=true if the object is data`,
  );
}

/** Rules out most bodies without parsing them. */
function mayBeMessage(body: Uint8Array): boolean {
  const start = skipSpace(body, 0);
  if (!isObjectAt(body, { start })) return false;
  const bytes = bufferOf(body);
  const [, first = ''] = FIRST_NAME.exec(bytes.toString('latin1', start, start + HEAD_BYTES)) ?? [];
  return intendedField(first) !== undefined && bytes.includes(DELAY_MARK) && isJsonText(body);
}

/** Undefined unless the object has a body, and only fields of a message. */
function delayFieldOf(source: Uint8Array): string | undefined {
  let delayField: string | undefined;
  let hasBody = false;
  let hasOther = false;
  visitFields(source, 0, ({ name, value }) => {
    const field = intendedField(name);
    hasBody ||= isBodyField(name);
    hasOther ||= field === undefined;
    if ((field === 'delay_ms' || field === 'deliver_at') && !isNullAt(source, value))
      delayField = name;
  });
  return hasBody && !hasOther ? delayField : undefined;
}
