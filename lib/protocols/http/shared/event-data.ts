/**
 * Chooses between `data` (JSON or text) and `data_base64` for a CloudEvent. The form is inferred from the
 * content type and bytes. If the sender chose another, a header records it so the event round-trips (SPEC CE4).
 */
import { isUtf8 } from 'node:buffer';
import { isTextType } from '../../../core/log/message.ts';
import { isJsonType } from '../../../wire/content-type.ts';
import { isJsonText } from '../../../wire/json-grammar.ts';

export type DataForm = 'json' | 'text' | 'base64';

export const ATTRIBUTE_PREFIX = 'ce-';

/** Cannot collide, because no attribute may be named `data`. */
export const FORM_HEADER = 'ce-data';

export interface EventBody {
  readonly body: Uint8Array;
  readonly contentType: string;
  /** True if the body is already validated as JSON. */
  readonly isJson: boolean;
}

/** Undefined for an empty body, which HTTP cannot distinguish from no data. */
export function impliedForm({ body, contentType, isJson }: EventBody): DataForm | undefined {
  if (body.length === 0) return undefined;
  if (isJsonData(contentType)) return isJson || holdsJson(body) ? 'json' : 'base64';
  return isTextData(contentType) && isUtf8(body) ? 'text' : 'base64';
}

/** The sender's choice, if the body can be represented that way. */
export function chosenForm(chosen: DataForm | undefined, event: EventBody): DataForm | undefined {
  if (chosen === 'base64') return 'base64';
  const isText = chosen === 'text' && !isJsonData(event.contentType) && isUtf8(event.body);
  return isText ? 'text' : impliedForm(event);
}

/** CloudEvents treats any `json` subtype as JSON. */
export function isJsonData(contentType: string): boolean {
  return isJsonType(contentType) || /^[^;]*\/json *(?:;|$)/i.test(contentType);
}

function isTextData(contentType: string): boolean {
  return (
    isTextType(contentType) ||
    /^[^;]*(?:[/+]xml|\/x-www-form-urlencoded) *(?:;|$)/i.test(contentType)
  );
}

export function holdsJson(body: Uint8Array): boolean {
  return isUtf8(body) && isJsonText(body);
}
