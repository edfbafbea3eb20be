/** A destination before 0.6.0 treats a copied message as a new one. These checks keep that from going unnoticed (SPEC CP5). */
import { Buffer } from 'node:buffer';
import { ClientError } from '../../client/client-error.ts';
import { messageValue } from '../../core/log/message-value.ts';
import { quote } from '../../core/quote.ts';
import { loadEach } from '../../health/loading.ts';
import { headerTexts } from '../../wire/header-texts.ts';
import type { Line } from '../shared/upload.ts';
import { headersTextOf } from './copied-message.ts';
import { deduplicationHeader } from './deduplication.ts';
import type { Destination } from './destination.ts';

/** The mark of an HTTP header. Trace headers have it too, but are written in lower case. */
const HTTP_HEADER = /(?<!"trace(?:parent|state))"\t\t?:/;
const DEATH_HEADER = /"x-(?:death"|first-death-)/;

export function isOlderServer(error: unknown): boolean {
  if (!(error instanceof ClientError) || error.code !== 'invalid_request') return false;
  const { field } = error.details;
  return field === 'copied' || field === 'keep_duplicates' || field === 'skip_through';
}

/** Throws if the destination's deduplication could skip a line. It can be set at any time. */
export async function requireAllStored(
  destination: Destination,
  lines: readonly Line[],
): Promise<void> {
  const numbers = new Set(lines.map((line) => destination.partitionOf(line)));
  const partitions = destination.partitions.filter((_, number) => numbers.has(number));
  await loadEach(partitions, undefined, async ({ stream }) => {
    const header = deduplicationHeader(await destination.client.stream(stream).describe());
    const valued = header === undefined ? undefined : lines.find((line) => hasValue(line, header));
    if (valued === undefined) return;
    throw new Error(
      `${quote(stream)} deduplicates by ${header}, so its server could skip the message at offset ${valued.number}; upgrade the destination to Varve 0.6.0, copy to a stream without deduplication, or add --deduplicate to let it skip`,
    );
  });
}

function hasValue(line: Line, header: string): boolean {
  const record = { headers: Buffer.from(headersTextOf(line)) };
  return messageValue({ record, index: 0, count: 1 }, header, headerTexts).kind === 'ok';
}

export function warnOfLostHeaders(lines: readonly Line[], warn: (message: string) => void): void {
  const texts = lines.map(headersTextOf);
  if (texts.some((text) => HTTP_HEADER.test(text)))
    warn(
      'the destination is older than Varve 0.6.0, so headers that were sent as HTTP headers match there only in lower case; write their names in lower case in its filters, or upgrade it and copy to a new stream',
    );
  if (texts.some((text) => DEATH_HEADER.test(text)))
    warn(
      'the destination is older than Varve 0.6.0, so it drops the headers x-death and x-first-death-…; to keep them, upgrade it and copy to a new stream',
    );
}
