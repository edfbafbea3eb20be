import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { indexedEnd, isJsonText } from '../../lib/wire/json-grammar.ts';
import {
  compactJson,
  type JsonPiece,
  scanElements,
  scanFields,
  withoutFields,
} from '../../lib/wire/json-text.ts';

/** A JSON value as tokens, so that arbitrary whitespace can be put between them. */
type Tokens = readonly string[];

/** Strings with every kind of escape, including unnecessary ones. */
const text: fc.Arbitrary<string> = fc
  .array(
    fc.oneof(
      fc
        .string({ unit: 'grapheme', minLength: 1, maxLength: 3 })
        .map((part) => JSON.stringify(part).slice(1, -1)),
      fc.constantFrom(
        '\\"',
        '\\\\',
        '\\/',
        '\\b',
        '\\n',
        '\\u0000',
        '\\u005c',
        '\\u0022',
        '\\ud800',
        '{',
        '}',
        '[',
        ']',
        ',',
        ':',
        ' ',
      ),
    ),
    { maxLength: 5 },
  )
  .map((parts) => `"${parts.join('')}"`);
const scalar = fc.oneof(
  text,
  fc.constantFrom(
    'true',
    'false',
    'null',
    '0',
    '-0',
    '1.10',
    '1e2',
    '-1E+400',
    '123456789012345678901234567890',
  ),
);
/**
 * No name begins with a backslash: V8 13.6, whose parser is the reference here, would then mistake a later escaped
 * name for it. The scanner under test does not have that bug.
 */
const name = fc
  .oneof(text, fc.constantFrom('"a"', '"b"', '"\\u0061"', '"__proto__"', '""'))
  .filter((quoted) => !String(JSON.parse(quoted)).startsWith('\\'));

const { value } = fc.letrec<{ value: Tokens; array: Tokens; object: Tokens }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    scalar.map((token) => [token]),
    tie('array'),
    tie('object'),
  ),
  array: fc.array(tie('value'), { maxLength: 4 }).map((values) => arrayTokens(values)),
  object: fc
    .array(fc.tuple(name, tie('value')), { maxLength: 4 })
    .map((fields) => objectTokens(fields)),
}));
const members = fc.array(fc.tuple(name, value), { maxLength: 6 });

function arrayTokens(values: readonly Tokens[]): Tokens {
  return [
    '[',
    ...values.flatMap((tokens, index) => (index === 0 ? tokens : [',', ...tokens])),
    ']',
  ];
}

function objectTokens(pairs: readonly (readonly [string, Tokens])[]): Tokens {
  const tokens = pairs.flatMap(([key, parts], index) => [
    ...(index === 0 ? [] : [',']),
    key,
    ':',
    ...parts,
  ]);
  return ['{', ...tokens, '}'];
}

/** Joins the tokens with random whitespace before, between and after them. */
const spaced = (tokens: Tokens): fc.Arbitrary<string> =>
  fc
    .array(fc.string({ unit: fc.constantFrom(' ', '\t', '\r', '\n'), maxLength: 2 }), {
      minLength: tokens.length + 1,
      maxLength: tokens.length + 1,
    })
    .map(
      (spaces) => tokens.map((token, index) => `${spaces[index]}${token}`).join('') + spaces.at(-1),
    );

const bytes = (json: string) => new TextEncoder().encode(json);
const string = (json: Uint8Array) => Buffer.from(json).toString('utf8');
const sliced = (source: Uint8Array, { start, end }: JsonPiece) =>
  string(source.subarray(start, end));
/** Parses and re-serializes, so that a field named __proto__ is compared too. */
const parsed = (json: string) => JSON.stringify(JSON.parse(json));

function expectVerbatim(slice: string, tokens: Tokens): void {
  expect(slice.trim()).toBe(slice);
  expect(string(compactJson(bytes(slice)))).toBe(tokens.join(''));
}

describe('the fields of an object', () => {
  test('are located, with their names decoded', async () => {
    const objects = members.chain((pairs) =>
      fc.record({
        pairs: fc.constant(pairs),
        text: spaced(objectTokens(pairs)),
        before: fc.nat(5),
      }),
    );
    await fc.assert(
      fc.property(objects, ({ pairs, text: object, before }) => {
        const source = bytes(`${'x'.repeat(before)}${object}`);
        const found = scanFields(source, before);

        expect(found.map((field) => field.name)).toEqual(pairs.map(([key]) => JSON.parse(key)));
        for (const [index, field] of found.entries()) {
          const [key = '', tokens = []] = pairs[index] ?? [];
          expectVerbatim(sliced(source, field.value), tokens);
          expect(sliced(source, { start: field.nameStart, end: field.value.end })).toMatch(/^"/);
          expect(sliced(source, { start: field.nameStart, end: field.value.start })).toContain(key);
        }
        // A parser keeps the last of duplicate names.
        const last = new Map(found.map((field) => [field.name, sliced(source, field.value)]));
        const again = `{${[...last].map(([key, part]) => `${JSON.stringify(key)}:${part}`).join()}}`;
        expect(parsed(again)).toBe(parsed(object));
      }),
    );
  });

  test('can be removed, leaving compact and otherwise verbatim text', async () => {
    const objects = members.chain((pairs) =>
      fc.record({ pairs: fc.constant(pairs), text: spaced(objectTokens(pairs)) }),
    );
    await fc.assert(
      fc.property(
        objects,
        fc.subarray(['a', 'b', '', '__proto__']),
        ({ pairs, text: object }, names) => {
          const kept = pairs.filter(([key]) => !names.includes(JSON.parse(key)));

          expect(string(withoutFields(bytes(object), new Set(names)))).toBe(
            objectTokens(kept).join(''),
          );
        },
      ),
    );
  });
});

test('the elements of an array are located', async () => {
  const arrays = fc.array(value, { maxLength: 6 }).chain((values) =>
    fc.record({
      values: fc.constant(values),
      text: spaced(arrayTokens(values)),
      before: fc.nat(5),
    }),
  );
  await fc.assert(
    fc.property(arrays, ({ values, text: array, before }) => {
      const source = bytes(`${'x'.repeat(before)}${array}`);
      const found = scanElements(source, before);

      expect(found).toHaveLength(values.length);
      for (const [index, piece] of found.entries()) {
        expectVerbatim(sliced(source, piece), values[index] ?? []);
      }
    }),
  );
});

test('compacting removes only whitespace between tokens', async () => {
  const texts = value.chain((tokens) =>
    fc.record({ tokens: fc.constant(tokens), text: spaced(tokens) }),
  );
  await fc.assert(
    fc.property(texts, ({ tokens, text: json }) => {
      const compact = string(compactJson(bytes(json)));

      expect(compact).toBe(tokens.join(''));
      expect(parsed(compact)).toBe(parsed(json));
    }),
  );
});

test('deep nesting is scanned without recursion', () => {
  const deep = `${'[{"a":'.repeat(100_000)}1${'}]'.repeat(100_000)}`;
  const source = bytes(`{"deep":${deep},"next":1}`);

  expect(
    scanFields(source, 0).map((field) => [field.name, field.value.end - field.value.start]),
  ).toEqual([
    ['deep', deep.length],
    ['next', 1],
  ]);
});

test('scanning invalid JSON always terminates', async () => {
  const characters = fc.constantFrom(...'{}[],:"\\ \n1ta');
  await fc.assert(
    fc.property(fc.string({ unit: characters, maxLength: 30 }), (broken) => {
      const source = bytes(broken);

      expect(scanElements(source, 0).length).toBeLessThanOrEqual(broken.length);
      expect(compactJson(source).length).toBeLessThanOrEqual(broken.length);
      try {
        expect(scanFields(source, 0).length).toBeLessThanOrEqual(broken.length);
      } catch (error) {
        // Thrown for an invalid field name.
        expect(error).toBeInstanceOf(SyntaxError);
      }
    }),
  );
});

test('validation indexes a large text without changing where its values are found', () => {
  const value = (n) =>
    `{ "a" : [ "${'}]\\"'.repeat(n)}" , {"b":[[${n}]], "c":"${'x'.repeat(n)}"} ] }`;
  const text = `{"messages" : [ ${Array.from({ length: 200 }, (_, n) => value(n)).join(' ,\n')} ] , "z":{} }`;
  const [indexed, plain] = [Buffer.from(text), Buffer.from(text)];
  const walk = (source, start) => {
    if (source[start] === 0x5b)
      return scanElements(source, start).map((piece) => [piece, walk(source, piece.start)]);
    if (source[start] !== 0x7b) return [];
    return scanFields(source, start).map(({ value }) => [value, walk(source, value.start)]);
  };

  expect(isJsonText(indexed)).toBe(true);
  expect(indexedEnd(indexed, text.indexOf('['))).toBe(text.lastIndexOf(']') + 1);
  expect(walk(indexed, 0)).toEqual(walk(plain, 0));
});
