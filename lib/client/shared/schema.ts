/** Validates JSON payloads with any Standard Schema validator, such as those of zod, Valibot and ArkType (SPEC LR12). */

import { asFields } from '../../wire/fields.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { mapBatch, throwAt } from '../publish/batch-place.ts';
import { type OutgoingMessage, prepareMessage } from '../publish/outgoing-message.ts';
import type { Page } from '../read/page.ts';
import { isDescribed } from '../resources/exact-json.ts';
import { type GroupPlace, ignored } from '../resources/group-request.ts';
import type { Claim, HeldClaim } from '../work/claim.ts';
import { InvalidPayload, type Nack, rejectionOf } from '../work/nack.ts';
import { isSequential } from '../work/order.ts';
import type { DeliveredMessage } from '../work/received.ts';
import { ClientError, invalid } from './client-error.ts';
import { findDroppedField } from './dropped-fields.ts';
import { Message } from './message.ts';
import { type Warn, warnOnConsole, warnOnce } from './options.ts';
import { type Issue, keysOf, type Result, validateStored } from './stored-dates.ts';

/** The part of Standard Schema, version 1, that the client uses. */
export interface Schema<Output = unknown, Input = Output> {
  readonly '~standard': {
    validate(value: unknown): Result<Output> | Promise<Result<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export interface SchemaOptions<Output = unknown, Input = Output> {
  /** Checks `json` before it is published, and refuses a field that the schema would drop. A received message that fails is dead, with the issues as its reason. */
  readonly schema?: Schema<Output, Input> | undefined;
}

const NOT_JSON = 'invalid payload: the body is not JSON';

export function requireSchema<Given extends Schema>(schema: Given | undefined): Given | undefined {
  if (schema === undefined || typeof schema?.['~standard']?.validate === 'function') return schema;
  throw invalid('schema', 'schema must be a Standard Schema validator, such as a zod schema');
}

function describe(issues: readonly Issue[]): string {
  const lines = issues.map((issue) => {
    const keys = keysOf(issue);
    return keys.length === 0 ? issue.message : `${keys.join('.')}: ${issue.message}`;
  });
  return `invalid payload: ${lines.join('; ')}`;
}

function storedJson(record: Uint8Array): unknown {
  const { body } = decodeRecord(new VarintReader(record));
  try {
    return JSON.parse(new TextDecoder().decode(body));
  } catch (cause) {
    throw invalid('json', `${NOT_JSON}; to publish it unchecked, use no schema`, cause);
  }
}

/** The paths of the values that JSON changes. An array's elements share the path `name[]`. */
interface Changes {
  /** These serialize themselves, as a `Date` or a `URL` does. */
  readonly converted: Set<string>;
  /** These become null or an empty object. */
  readonly lost: Set<string>;
}

function isLostInJson(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isFinite(value);
  return value instanceof Map || value instanceof Set || value instanceof RegExp;
}

/** A schema's input type can have values that serialize themselves, so these are put back. */
function withOwnForms(
  stored: unknown,
  given: unknown,
  { path, changes }: { readonly path: string; readonly changes: Changes },
): unknown {
  if (typeof asFields(given)['toJSON'] === 'function') {
    changes.converted.add(path);
    return given;
  }
  if (isLostInJson(given)) changes.lost.add(path);
  if (typeof stored !== 'object' || stored === null) return stored;
  for (const [name, value] of Object.entries(stored)) {
    const inner = Array.isArray(stored) ? `${path}[]` : `${path}.${name}`;
    Reflect.set(stored, name, withOwnForms(value, asFields(given)[name], { path: inner, changes }));
  }
  return stored;
}

const NAMED_FIELDS_MAX = 5;

function listed(paths: ReadonlySet<string>): string {
  return [...paths].slice(0, NAMED_FIELDS_MAX).join(', ');
}

/** Validates as a reader does. It only warns, because a reader without the schema can use the message. */
async function warnOfChanges(
  { converted, lost }: Changes,
  read: () => Result | Promise<Result>,
  warn: Warn,
): Promise<void> {
  if (lost.size > 0)
    warnOnce(
      warn,
      `JSON cannot carry ${listed(lost)}, so readers get null or {}; publish a finite number, a string, an array or a plain object`,
    );
  if (converted.size === 0) return;
  let fault: string | undefined;
  try {
    const { issues } = await read();
    if (!issues) return;
    fault = describe(issues.slice(0, NAMED_FIELDS_MAX));
  } catch (error) {
    fault = rejectionOf(error).reason;
  }
  const cause = `JSON changes ${listed(converted)}, and readers with this schema will reject the message`;
  warnOnce(
    warn,
    `${cause} (${fault}); make the schema accept the JSON form, and convert it in a transform`,
    cause,
  );
}

/**
 * Checks the encoded `record`, which the caller cannot change any more. Throws, or returns a promise if the validator is
 * asynchronous. The input is sent, because consumers transform it.
 */
export function checkOutgoing(
  schema: Schema,
  { message, record }: { readonly message: OutgoingMessage; readonly record: Uint8Array },
  warn: Warn = warnOnConsole,
): Promise<void> | undefined {
  const isRead = message instanceof Message;
  if (!isRead && !Object.hasOwn(asFields(message), 'json')) return undefined;
  const validator = schema['~standard'];
  const parse = () => storedJson(record);
  const read = () => validateStored(validator, parse(), parse);
  const changes: Changes = { converted: new Set(), lost: new Set() };
  const { json } = asFields(message);
  const input = isRead ? undefined : withOwnForms(parse(), json, { path: 'json', changes });
  const isStoredForm = isRead || (isDescribed(json) && changes.converted.size === 0);
  const findDropped = (result: Result) => {
    if (result.issues) throw invalid('json', describe(result.issues));
    return isStoredForm ? undefined : findDroppedField(validator, { parse, output: result.value });
  };
  const conclude = (dropped: string | undefined): Promise<void> => {
    if (dropped === undefined) return warnOfChanges(changes, read, warn).catch(ignored);
    throw invalid(
      'json',
      `${dropped} would be stored, but the schema drops it; leave it out, add it to the schema, or use a schema that keeps unknown fields`,
    );
  };
  const result = isStoredForm ? read() : validator.validate(input);
  const dropped = 'then' in result ? result.then(findDropped) : findDropped(result);
  return typeof dropped === 'object' ? dropped.then(conclude) : void conclude(dropped);
}

/** Like {@link checkOutgoing}, for messages and their entries in the same order. */
export function checkAllOutgoing(
  schema: Schema,
  {
    messages,
    entries,
  }: {
    readonly messages: readonly OutgoingMessage[];
    readonly entries: readonly { readonly record: Uint8Array }[];
  },
  warn?: Warn,
): Promise<unknown> | undefined {
  const pending = mapBatch(messages, (message, index) => {
    const { record } = entries[index] ?? prepareMessage(message);
    const checked = checkOutgoing(schema, { message, record }, warn)?.catch((error: unknown) =>
      throwAt(error, index, messages.length),
    );
    // If a later message throws, nothing awaits this one.
    checked?.catch(ignored);
    return checked;
  }).filter((checked) => checked !== undefined);
  return pending.length > 0 ? Promise.all(pending) : undefined;
}

/** The client does not import zod. */
interface ZodSchema extends Schema {
  safeParseAsync(
    value: unknown,
  ): Promise<
    | { success: true; data: unknown; error?: never }
    | { success: false; data?: never; error: { issues: readonly { message: string }[] } }
  >;
}

/** zod's `validate` first tries a synchronous parse, which leaves the rejection of an asynchronous refinement unhandled. */
function readingValidatorOf(schema: Schema): Schema['~standard'] {
  const standard = schema['~standard'];
  if (asFields(standard)['vendor'] !== 'zod' || !asFields(schema)['safeParseAsync'])
    return standard;
  const zod = schema as ZodSchema;
  return {
    async validate(value) {
      const { success, data, error } = await zod.safeParseAsync(value);
      return success ? { value: data } : { issues: error.issues };
    },
  };
}

/** Makes `json()` return the validator's output. Otherwise returns the terminal nack for the message. */
export async function validate(schema: Schema, message: Message): Promise<Nack | undefined> {
  let input: unknown;
  try {
    input = message.json();
  } catch {
    return new InvalidPayload(NOT_JSON);
  }
  const result = await validateStored(readingValidatorOf(schema), input, () => message.json());
  if (result.issues) return new InvalidPayload(describe(result.issues));
  Object.defineProperty(message, 'json', { value: () => result.value });
  return undefined;
}

/** A terminal nack is otherwise silent. */
export async function checkIncoming(
  schema: Schema,
  message: DeliveredMessage,
  { warn = warnOnConsole, path }: Pick<GroupPlace, 'warn' | 'path'>,
): Promise<Nack | undefined> {
  const nack = await validate(schema, message);
  if (nack) warn(`the message at offset ${message.offset} of ${path()} is dead: ${nack.message}`);
  return nack;
}

/** Like {@link checkIncoming}, where no handler's failure reports what the validator throws. */
export async function checkClaimed(
  schema: Schema,
  message: DeliveredMessage,
  { warn = warnOnConsole, path }: Pick<GroupPlace, 'warn' | 'path'>,
): Promise<Nack | undefined> {
  try {
    return await checkIncoming(schema, message, { warn, path });
  } catch (error) {
    warn(`the schema of ${path()} threw at offset ${message.offset}`, error);
    throw error;
  }
}

async function readingError(
  schema: Schema,
  message: Message,
  stream: string | undefined,
): Promise<ClientError | undefined> {
  const { offset } = message;
  const error = (text: string, cause?: unknown): ClientError =>
    new ClientError(text, {
      code: 'invalid_request',
      details: { field: 'json', stream, offset },
      cause,
    });
  const place = () => `offset ${offset}${stream ? ` of stream ${JSON.stringify(stream)}` : ''}`;
  try {
    const nack = await validate(schema, message);
    return nack && error(`${nack.message} (at ${place()})`);
  } catch (cause) {
    return error(`the schema threw at ${place()}: ${rejectionOf(cause).reason}`, cause);
  }
}

/** A reader cannot reject a message, so `json()` of an invalid one throws. */
export async function* checkedReading(
  schema: Schema,
  messages: AsyncIterable<Message> | Iterable<Message>,
  stream?: string,
): AsyncGenerator<Message, void, void> {
  for await (const message of messages) {
    const error = await readingError(schema, message, stream);
    if (error)
      Object.defineProperty(message, 'json', {
        value(): never {
          throw error;
        },
      });
    yield message;
  }
}

/** Decodes the whole page at once, because a validator can be asynchronous. */
export async function checkedPage(schema: Schema, page: Page, stream: string): Promise<Page> {
  const messages: Message[] = [];
  for await (const message of checkedReading(schema, page.messages, stream)) messages.push(message);
  return { ...page, messages };
}

export async function* checkedPages(
  schema: Schema,
  pages: AsyncIterable<Page>,
  stream: string,
): AsyncGenerator<Page, void, void> {
  for await (const page of pages) yield await checkedPage(schema, page, stream);
}

/** Rejects the claim's invalid messages and those for which `check` throws, and returns a view of the rest. */
export async function validMessages(
  claim: HeldClaim,
  check: (message: DeliveredMessage) => Promise<Nack | undefined>,
): Promise<Claim> {
  for (const message of claim.messages) {
    // An earlier failure has returned its successors.
    if (!claim.isOpen(message)) continue;
    const rejection = await check(message).then((nack) => nack && rejectionOf(nack), rejectionOf);
    if (!rejection) continue;
    await claim.fail([message], rejection);
    // A single active member gets the retry first, but its nack returns no other message.
    if (isSequential(claim) && !rejection.terminal)
      await claim.release(claim.messages.slice(claim.messages.indexOf(message)));
  }
  return {
    messages: claim.messages.filter(claim.isOpen),
    signal: claim.signal,
    ack: (messages) => claim.ack(messages),
    nack: (messages, rejection) => claim.nack(messages, rejection),
    release: (messages) => claim.release(messages),
    extend: (lease) => claim.extend(lease),
  };
}
