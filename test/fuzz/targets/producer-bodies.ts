/** The same objects give the same messages in every layout and encoding; damaged bodies are rejected or valid. */
import assert from 'node:assert/strict';
import { exactNumber } from '../../../lib/core/exact-number.ts';
import { parsePublish } from '../../../lib/protocols/http/body/parse-publish.ts';
import { ByteWriter } from '../../../lib/protocols/http/read/byte-writer.ts';
import { writeMessageLines } from '../../../lib/protocols/http/read/message-json.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { attempt } from '../attempt.ts';
import { plainTarget } from '../run-rounds.ts';

const ENCODINGS = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\ufeff${text}`),
  (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
];

export const producerBodies = plainTarget('producer-bodies', 1_000, (chance) => {
  const object = () => ({
    log: chance.text(6, ['}{', '\n', '\u2028', '"', '\t:']),
    n: [chance.integer()],
  });
  const objects = [object(), ...chance.some(3, object)];
  const joined = (indent) =>
    objects
      .map((one) => JSON.stringify(one, null, indent) + chance.pick(['', ' ', '\n', '\r\n \n']))
      .join('');
  const [type, text] = chance.pick([
    ['json', JSON.stringify(objects, null, '\t')],
    ['json', joined(2)],
    ['jsonl', joined(0)],
  ]);
  const body = chance.pick(ENCODINGS)(text);
  const headers = new Headers({
    'content-type': `application/${type}`,
    'varve-header-A': 'a"\t:b',
  });
  assert.deepEqual(
    roundTrip(body, headers),
    objects.map((json) => [json, { a: 'a"\t:b' }]),
  );

  body[chance.below(body.length)] = chance.below(256);
  attempt(LogError, () => roundTrip(body.subarray(0, body.length - chance.below(2)), headers));

  const integer = chance.integer();
  assert.equal(exactNumber(integer.toExponential()), integer);
  assert(!Number.isInteger(exactNumber(`${integer}.${'0'.repeat(chance.below(30))}1`)));
});

function roundTrip(body, headers) {
  const { batch } = parsePublish(body, { headers, query: {} }).built;
  const writer = new ByteWriter();
  writeMessageLines(writer, [{ ...batch, base: 0, timeMs: 0 }], { base64: false, parsed: true });
  const lines = Buffer.from(writer.finish())
    .toString()
    .trimEnd()
    .split(/[\r\n\u0085\u2028\u2029]/);
  return lines.map((line) => JSON.parse(line)).map((message) => [message.json, message.headers]);
}
