/** Content negotiation for reads and receives. */
import { LogError } from '../../../services/shared/log-error.ts';
import { BINARY_CLAIM_TYPE } from '../../../wire/binary-claim.ts';
import { BLOCKS_PARAMETER, MESSAGES_TYPE } from '../../../wire/frame.ts';

export const READ_FORMATS = ['json', 'ndjson', 'sse', 'text', 'binary', 'cloudevents'] as const;
export type ReadFormat = (typeof READ_FORMATS)[number];

export const FORMAT_TYPES: { readonly [Format in ReadFormat]: string } = {
  json: 'application/json',
  ndjson: 'application/x-ndjson',
  sse: 'text/event-stream; charset=utf-8',
  text: 'text/plain; charset=utf-8',
  binary: MESSAGES_TYPE,
  cloudevents: 'application/cloudevents-batch+json',
};

interface Acceptable {
  readonly range: string;
  readonly parameters: readonly string[];
  readonly quality: number;
}

/** The client's best match; JSON where it has no preference. */
export function negotiateFormat(accept: string | null): ReadFormat {
  if (accept === null || accept.trim() === '') return 'json';

  const ranges = accept.split(',').map(parseRange);
  const rated = READ_FORMATS.map((format) => ({ format, quality: qualityOf(format, ranges) }));
  const best = rated.reduce((a, b) => (b.quality > a.quality ? b : a));
  if (best.quality > 0) return best.format;
  throw new LogError(
    `Accept ${JSON.stringify(accept.slice(0, 255))} matches no supported format; use one of ${Object.values(FORMAT_TYPES).join(', ')}, or ?as=`,
    { code: 'not_acceptable', details: { field: 'Accept' } },
  );
}

/** Whether a binary page may contain stored blocks (SPEC LR10). */
export function acceptsBlocks(accept: string | null): boolean {
  return rangesOf(accept, MESSAGES_TYPE).some(({ parameters }) =>
    parameters.includes(BLOCKS_PARAMETER),
  );
}

/** Whether a receive may be answered in the binary form (SPEC S55). */
export function acceptsBinaryClaim(accept: string | null): boolean {
  return rangesOf(accept, BINARY_CLAIM_TYPE).length > 0;
}

/** The ranges that accept this type by its name. */
function rangesOf(accept: string | null, type: string): readonly Acceptable[] {
  const ranges = (accept ?? '').split(',').map(parseRange);
  return ranges.filter(({ range, quality }) => range === type && quality > 0);
}

function parseRange(text: string): Acceptable {
  const [range = '', ...parameters] = text.split(';').map((part) => part.trim().toLowerCase());
  const quality = parameters.find((parameter) => parameter.startsWith('q='))?.slice(2);
  return { range, parameters, quality: quality === undefined ? 1 : Number(quality) || 0 };
}

/** The most specific matching range decides (RFC 9110). */
function qualityOf(format: ReadFormat, ranges: readonly Acceptable[]): number {
  const type = FORMAT_TYPES[format].split(';', 1)[0] ?? '';
  const family = `${type.split('/', 1)[0]}/*`;
  for (const candidate of [type, family, '*/*']) {
    const match = ranges.find(({ range }) => range === candidate);
    if (match !== undefined) return match.quality;
  }
  return 0;
}
