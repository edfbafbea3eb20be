/** The publish parameters of a copy: messages that another stream has accepted, and ids that it passes over (SPEC CP5, CP6). */
import * as z from 'zod';
import { copiedDeaths } from '../../../core/dead-letters/deaths.ts';
import {
  type BuiltBatch,
  bodyBatch,
  type MessageInput,
} from '../../../services/publish/batch-builder.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { withHeaders } from '../../../services/shared/record-headers.ts';
import { equalBytes } from '../../../wire/bytes.ts';
import { encodeFrame } from '../../../wire/frame.ts';
import { scanFields } from '../../../wire/json-text.ts';
import { bufferOf } from './json-body.ts';

export const COPY_OPTIONS = {
  copied: z.boolean().optional().meta({
    description:
      'Another stream has already accepted these messages, so their headers keep what a binary read returned: their matching in any case, and their history of deaths. Requires `publisher`.',
    default: false,
  }),
  keep_duplicates: z.boolean().optional().meta({
    description:
      'No message is a duplicate by its deduplication value. New values are still cached. Requires `publisher`.',
    default: false,
  }),
  skip_through: z
    .int()
    .min(0)
    .optional()
    .describe(
      'Raises the highest id of `publisher` to this value, and stores no message. The body must be empty. A super stream records it in its first partition.',
    ),
};

export interface CopyOptions {
  readonly copied?: boolean | undefined;
  readonly keep_duplicates?: boolean | undefined;
  readonly skip_through?: number | undefined;
}

const DEATH_HEADER = 'x-death';
const SKIP_PARAMETERS: readonly string[] = ['skip_through', 'publisher', 'epoch', 'fencing_token'];
const NO_BYTES = new Uint8Array();

/** An append has at least one message, so a placeholder carries the id. It is never stored. */
export function skipBatch(body: Uint8Array, id: number, query: object): BuiltBatch {
  const other = Object.keys(query).find((name) => !SKIP_PARAMETERS.includes(name));
  if (other !== undefined)
    throw invalid(other, `${other} does not apply to a request with skip_through; remove it`);
  if (body.length > 0 && !equalBytes(body, encodeFrame([])))
    throw invalid('skip_through', 'skip_through stores no message; send it with an empty body');
  return { batch: bodyBatch(NO_BYTES, 'application/octet-stream'), messageIds: [id], delayed: [] };
}

type Headers = NonNullable<MessageInput['headers']>;

export function copiedMessage(input: MessageInput): MessageInput {
  const { headers } = input;
  return headers ? { ...input, headers: withCheckedDeaths(headers), isCopied: true } : input;
}

/** The stored form of `x-death` is trusted, so it is rewritten. The text of the other headers stays. */
function withCheckedDeaths(headers: Headers): Headers {
  const { text, parsed } = headers;
  const field = scanFields(text, 0).find(({ name }) => name === DEATH_HEADER);
  if (field === undefined) return headers;
  const { start, end } = field.value;
  const published: unknown = JSON.parse(bufferOf(text).toString('utf8', start, end));
  const deaths = { [DEATH_HEADER]: copiedDeaths(published) };
  const record = withHeaders({ body: NO_BYTES, contentType: '', headers: text }, deaths);
  return { text: record.headers ?? text, parsed: { ...parsed, ...deaths } };
}
