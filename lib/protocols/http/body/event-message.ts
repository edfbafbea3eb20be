/**
 * Converts a CloudEvent to a message, identically for every mode (SPEC CE3). Attributes become sorted `ce-`
 * headers, except the content type and partition key.
 */
import {
  type AttributeValue,
  DATA_TYPE,
  PARTITION_KEY,
  parseAttribute,
  REQUIRED_ATTRIBUTES,
} from '../../../core/log/event-attribute.ts';
import { HEADERS_BYTES_MAX } from '../../../core/log/limits.ts';
import type { BatchBuilder, MessageInput } from '../../../services/publish/batch-builder.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { ATTRIBUTE_PREFIX, type DataForm, FORM_HEADER, impliedForm } from '../shared/event-data.ts';

export interface EventData {
  readonly body: Uint8Array;
  /** True when the body was accepted by a JSON parser. */
  readonly isJson: boolean;
  /** The sender's choice of representation; undefined in binary mode or without data. */
  readonly form?: DataForm;
}

export interface EventInput {
  readonly attributes: EventAttributes;
  readonly data: EventData;
  /** Used when `datacontenttype` is absent. */
  readonly defaultType: string;
}

/** Minimum header size of an attribute, excluding its name: `"ce-":0,`. */
const HEADER_BYTES_MIN = 8;

/** The attributes of one event, each checked as it is added. */
export class EventAttributes {
  readonly #values = new Map<string, AttributeValue>();
  readonly #fieldOf: (name: string) => string;
  #bytesMin = 0;

  /** `fieldOf` names an attribute in errors: `events[3].id`, `ce-id`. */
  constructor(fieldOf: (name: string) => string) {
    this.#fieldOf = fieldOf;
  }

  field(name: string): string {
    return this.#fieldOf(name.slice(0, 64));
  }

  add(name: string, value: unknown): void {
    const parsed = parseAttribute(name, value);
    if (parsed.kind === 'reject') throw this.error(name, parsed.reason);
    if (this.#values.has(name)) throw this.error(name, 'appears twice; send it once');
    this.#values.set(name, parsed.value);
    this.#rejectTooMany(name);
  }

  /** Fails early: sorting and encoding 400,000 attributes takes seconds. */
  #rejectTooMany(name: string): void {
    if (name === DATA_TYPE || name === PARTITION_KEY) return;
    this.#bytesMin += name.length + HEADER_BYTES_MIN;
    if (this.#bytesMin <= HEADERS_BYTES_MAX) return;
    const field = this.field(name);
    throw new LogError(
      `${field} exceeds the limit of ${HEADERS_BYTES_MAX} bytes for all attributes`,
      {
        code: 'message_too_large',
        details: { field, limit: HEADERS_BYTES_MAX, actual: this.#bytesMin },
      },
    );
  }

  rejectMissing(): void {
    const missing = REQUIRED_ATTRIBUTES.find((name) => !this.#values.has(name));
    if (missing !== undefined) throw this.error(missing, 'is required');
  }

  text(name: string): string | undefined {
    const value = this.#values.get(name);
    return value === undefined ? undefined : String(value);
  }

  /** Sorted, so that attribute order does not affect the stored bytes. */
  headers(form: DataForm | undefined): NonNullable<MessageInput['headers']> {
    const parsed: Record<string, AttributeValue> =
      form === undefined ? {} : { [FORM_HEADER]: form };
    for (const [name, value] of this.#values) {
      if (name === DATA_TYPE || name === PARTITION_KEY) continue;
      parsed[`${ATTRIBUTE_PREFIX}${name}`] = value;
    }
    const names = Object.keys(parsed).sort();
    const fields = names.map((name) => `"${name}":${JSON.stringify(parsed[name])}`);
    return { parsed, text: Buffer.from(`{${fields.join(',')}}`) };
  }

  error(name: string, reason: string): LogError {
    const field = this.field(name);
    return invalid(field, `${field} ${reason}`);
  }
}

export function addEvent(builder: BatchBuilder, event: EventInput, fieldPath: string): void {
  const { attributes, data, defaultType } = event;
  attributes.rejectMissing();
  const { body, isJson, form } = data;
  const contentType = attributes.text(DATA_TYPE) ?? defaultType;
  // Record the form only if it cannot be inferred, so that all modes store the same bytes.
  const isImplied = form === undefined || form === impliedForm({ body, contentType, isJson });
  const key = attributes.text(PARTITION_KEY);
  builder.add(
    {
      body,
      contentType,
      isJson,
      headers: attributes.headers(isImplied ? undefined : form),
      ...(key !== undefined && { key }),
    },
    fieldPath,
  );
}
