/** JSON from a producer whose URL says where the events are. The body is data, whatever its fields (SPEC IN72, IN74). */

import { EMPTY_BATCH } from '../../../services/publish/batch-builder.ts';
import { JsonPath } from '../../../wire/json-path.ts';
import { isArrayAt, jsonSequence, pieceOf } from './json-body.ts';
import { elementsOf } from './json-envelope.ts';
import { splitLines } from './line-messages.ts';
import { addJson } from './plain-json.ts';
import type { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';

interface EventLayout {
  readonly messagesField: string | undefined;
  readonly hasLines: boolean;
}

export function parseFieldEvents(
  source: Uint8Array,
  builder: PublishBuilder,
  { messagesField, hasLines }: EventLayout,
): ParsedPublish {
  const path = messagesField === undefined ? undefined : new JsonPath(messagesField);
  // Without `messages_field`, only a body that is itself an array is split.
  const arrayOf = (document: Uint8Array) =>
    path ? path.find(document) : !hasLines && pieceOf(document);
  let count = 0;
  let unsplit = 0;
  for (const document of hasLines ? lineDocuments(source) : jsonSequence(source, 'the body')) {
    const array = arrayOf(document);
    if (array && isArrayAt(document, array)) {
      for (const { start, end } of elementsOf(document, array.start))
        addJson(builder, document.subarray(start, end), `messages[${count++}]`);
    } else {
      addJson(builder, document, `messages[${count++}]`);
      unsplit++;
    }
  }
  const built = count === 0 ? EMPTY_BATCH : builder.finish();
  return { built: path ? { ...built, unsplit } : built, options: {} };
}

function* lineDocuments(source: Uint8Array): Generator<Uint8Array, void, void> {
  for (const { number, start, end } of splitLines(source))
    yield* jsonSequence(source.subarray(start, end), `line ${number}`, number);
}
