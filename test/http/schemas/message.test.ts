/** The message schema only documents, so it must accept exactly the messages that a publish accepts. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parsePublish } from '../../../lib/protocols/http/body/parse-publish.ts';
import { publishMessage } from '../../../lib/protocols/http/schemas/message.ts';

const some = <Value>(...values: readonly Value[]) => fc.constantFrom(...values);
/** Valid characters and lone surrogates. */
const text = fc.oneof(some('', 'a', 'ä🜁', '\ud800', 'a\udc00b'), fc.string({ unit: 'binary' }));
const anything = fc.oneof(fc.jsonValue(), some<unknown>(0, -1, 1.5, 2 ** 53, null, true, [], {}));

const properties = fc.dictionary(
  some('message_id', 'type', 'expiration', 'priority', 'timestamp', 'ingested_at', 'id'),
  fc.oneof(text, some('60000', '1s', ''), fc.nat(), anything),
  { maxKeys: 3 },
);
const headers = fc.dictionary(
  some('x-stream-filter-value', 'CC', 'BCC', 'a', 'x-death'),
  fc.oneof(text, fc.array(text, { maxLength: 2 }), anything),
  { maxKeys: 3 },
);

/** Only a few fields vary at a time, so that many messages are valid. */
const fields: { readonly [name: string]: fc.Arbitrary<unknown> } = {
  json: anything,
  text: fc.oneof(text, anything),
  base64: some<unknown>('', '/w==', '/+8=', 'AAAA', '/w=', '!!', 'A===', 1),
  key: fc.oneof(text, anything),
  routing_key: fc.oneof(text, anything),
  headers: fc.oneof(headers, headers, anything),
  properties: fc.oneof(properties, properties, anything),
  content_type: some<unknown>(
    'text/plain',
    'a/b; c=d',
    'text',
    'a/b\r\n',
    'ä/b',
    'a/b ',
    `a/${'b'.repeat(253)}`,
    `a/${'b'.repeat(254)}`,
    1,
  ),
  publishing_id: fc.oneof(fc.nat(), anything),
  offset: anything,
  timestamp: anything,
  attempt: anything,
  delays: anything,
  redelivered: anything,
  ofset: anything,
};

const message = fc
  .subarray(Object.keys(fields), { maxLength: 3 })
  .chain((names) =>
    fc.record(Object.fromEntries(names.map((name) => [name, fields[name] ?? anything]))),
  )
  .chain((some) => fc.constantFrom<unknown>(some, { ...some, text: 'a' }));

function isPublished(value: unknown): boolean {
  const body = Buffer.from(JSON.stringify({ messages: [value] }));
  try {
    parsePublish(body, {
      headers: new Headers({ 'content-type': 'application/json' }),
      query: {},
    });
    return true;
  } catch {
    return false;
  }
}

test('P10: the message schema agrees with the publish parser on arbitrary input', async () => {
  const seen = { taken: 0, refused: 0 };
  await fc.assert(
    fc.property(
      fc.oneof({ weight: 9, arbitrary: message }, { weight: 1, arbitrary: anything }),
      (written) => {
        // Round-trip through JSON, which has no undefined fields and no -0.
        const value: unknown = JSON.parse(JSON.stringify(written));
        const isTaken = isPublished(value);
        seen[isTaken ? 'taken' : 'refused']++;

        // The schema describes the canonical form, which omits null fields (SPEC IN13).
        if (isTaken && JSON.stringify(value).includes(':null')) return;
        expect(publishMessage().safeParse(value).success).toBe(isTaken);
      },
    ),
    { numRuns: 3_000 },
  );

  expect(Math.min(seen.taken, seen.refused)).toBeGreaterThan(300);
});
