/** Copies and validates values for storage, and normalises numbers and sets so that equal values look equal. */
import type { Attribute, Item } from '../../../lib/stores/aws/shared/table.ts';
import { ValidationException } from './validation-exception.ts';

const DIGITS_MAX = 38;
const WHOLE_NUMBER = /^-?[0-9]+$/;
const SHORT_CANONICAL_NUMBER = /^(?:0|[1-9][0-9]{0,37})$/;

export function storedItem(item: Item): Item {
  const stored = { ...item };
  for (const name of Object.keys(stored)) stored[name] = storedForm(stored[name]);
  return stored;
}

export function storedForm(value: Attribute): Attribute {
  if ('S' in value) return { S: value.S };
  if ('N' in value) return { N: storedNumber(value.N) };
  if ('B' in value) return { B: new Uint8Array(value.B) };
  if ('BS' in value) return { BS: storedSet(value.BS) };
  if ('L' in value) return { L: value.L.map(storedForm) };
  return { M: storedItem(value.M) };
}

/** Copies an item that is already in its stored form, without sorting and validating it again. */
export function copyItem(item: Item): Item {
  const copy = { ...item };
  for (const name of Object.keys(copy)) copy[name] = copyValue(copy[name]);
  return copy;
}

function copyValue(value: Attribute): Attribute {
  if ('S' in value) return { S: value.S };
  if ('N' in value) return { N: value.N };
  if ('B' in value) return { B: new Uint8Array(value.B) };
  if ('BS' in value) return { BS: value.BS.map((member) => new Uint8Array(member)) };
  return 'L' in value ? { L: value.L.map(copyValue) } : { M: copyItem(value.M) };
}

/** DynamoDB also stores fractions, but Varve never writes one on purpose. */
export function storedNumber(text: string): string {
  if (SHORT_CANONICAL_NUMBER.test(text)) return text;
  if (!WHOLE_NUMBER.test(text)) {
    throw new ValidationException(`The parameter cannot be converted to a whole number: ${text}`);
  }
  const number = String(BigInt(text));
  const digits = number.replace('-', '').replace(/0+$/, '').length;
  if (digits <= DIGITS_MAX) return number;
  throw new ValidationException(
    `Attempting to store more than ${DIGITS_MAX} significant digits in a Number`,
  );
}

function storedSet(members: readonly Uint8Array[]): Uint8Array[] {
  if (members.length === 0) {
    throw new ValidationException(
      'One or more parameter values were invalid: An binary set may not be empty',
    );
  }
  const sorted = members.map((member) => new Uint8Array(member)).sort(Buffer.compare);
  const isRepeated = (member: Uint8Array, index: number) =>
    index > 0 && Buffer.compare(member, sorted[index - 1] ?? member) === 0;
  if (!sorted.some(isRepeated)) return sorted;
  throw new ValidationException(
    'One or more parameter values were invalid: Input collection contains duplicates',
  );
}
