import { expect, test } from 'vitest';
import { toPieces } from '../../../lib/protocols/http/read/live-body.ts';
import {
  batchEvent,
  bodyLines,
  messageLines,
} from '../../../lib/protocols/http/read/shared-batch.ts';
import { at, batchOf } from '../../support/batches.ts';

function batch(text) {
  const chunks = [{ ...batchOf(text), base: at(0), timeMs: 5 }];
  return { kind: 'batch', chunks, next: at(1), tail: at(1) };
}

const textOf = (event) => Buffer.concat(toPieces(event)).toString('utf8');

test.each(['ä€😀', 'ä€😀'.repeat(5_000)])('LR3: every live format keeps its UTF-8 (%#)', (text) => {
  const event = batch(text);
  const message = `{"offset":0,"timestamp":5,"text":"${text}"}`;

  expect(textOf(bodyLines(event, {}))).toBe(`${text}\n`);
  expect(textOf(messageLines(event, {}))).toBe(`${message}\n`);
  expect(textOf(batchEvent(event, {}))).toBe(
    `event: batch\ndata: {"messages":[${message}],"next":1,"tail":1}\n\n`,
  );
});

test.each([bodyLines, messageLines, batchEvent])(
  'LR2: followers share the encoding of a read (%#)',
  (encode) => {
    const event = batch('x'.repeat(20_000));

    expect(encode({ ...event }, {})).toBe(encode({ ...event }, {}));
  },
);

test('LR3: followers with different body encodings do not share one', () => {
  const event = batch('abc');

  expect(textOf(messageLines(event, {}))).toContain('"text":"abc"');
  expect(textOf(messageLines(event, { base64: true }))).toContain('"base64":"YWJj"');
});
