/** Lets a described message be sent again as it was stored, although `JSON.parse` rounds its long numbers. */
import { asFields } from '../../wire/fields.ts';
import { membersOf, textOf } from '../shared/message-object.ts';

interface Source {
  readonly text: string;
  /** What `JSON.stringify` gives until the caller changes the value. */
  readonly unchanged: string;
}

const sources = new WeakMap<object, Source>();

/** A bare number has no identity, so its message holds a boxed copy under this key, which a spread keeps. */
const BOXED_NUMBER: unique symbol = Symbol('boxed number');

/** Valid JSON that is sent as it is, without being parsed. */
export class JsonText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export function parseExact(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (typeof value === 'object' && value !== null)
    sources.set(value, { text, unchanged: JSON.stringify(value) });
  return value;
}

/** Whether the value comes from a description, and so is in its stored form. */
export function isDescribed(value: unknown): boolean {
  return sources.has(value as object);
}

/** The text that the value was parsed from if it is unchanged, or else its serialized form. */
export function sourceOf(value: unknown, serialized: string): string {
  const source = sources.get(value as object);
  return source?.unchanged === serialized ? source.text : serialized;
}

/** The value to serialize for the message's `json`. */
export function exactJsonOf(message: { readonly json: unknown }): unknown {
  const boxed: object | undefined = Reflect.get(message, BOXED_NUMBER);
  return boxed && Object.is(boxed.valueOf(), message.json) ? boxed : message.json;
}

function boxedNumberOf(value: unknown, text: string): [symbol, object][] {
  const unchanged = JSON.stringify(value);
  if (typeof value !== 'number' || unchanged === text) return [];
  const boxed: object = asFields(value);
  sources.set(boxed, { text, unchanged });
  return [[BOXED_NUMBER, boxed]];
}

/** Parses a description that has a `message`. */
export function parseWithMessage(bytes: Uint8Array): unknown {
  const description: { message?: object } = JSON.parse(new TextDecoder().decode(bytes));
  const start = description.message && membersOf(bytes, 0).get('message')?.start;
  if (start === undefined) return description;
  const fields = membersOf(bytes, start);
  const exact = ['json', 'headers'].flatMap((name) => {
    const text = textOf(bytes, fields.get(name));
    if (text === undefined) return [];
    const value = parseExact(text);
    return [[name, value], ...boxedNumberOf(value, text)];
  });
  return { ...description, message: { ...description.message, ...Object.fromEntries(exact) } };
}
