/** Read parameters for named consumers (SPEC O10, C4, C5). */

import * as z from 'zod';
import { isNeverStored, parseConsumerName } from '../../../core/log/ids.ts';
import type { Position } from '../../../core/log/position.ts';
import { parsePosition } from '../../../core/log/position-syntax.ts';
import type { Source } from '../../../core/log/source-id.ts';
import type { Commit } from '../../../services/consumers/commit-offset.ts';
import type { ReadingConsumer } from '../../../services/read/start-reader.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { requestCursor } from '../read/cursors.ts';
import { CONSUMER_NAME_FORM } from '../schemas/log-values.ts';
import { COMMIT_FORMS, POSITION_FORMS } from '../schemas/position-forms.ts';
import { validName } from '../shared/path-parameters.ts';

export const CONSUMER_PARAMETERS = {
  consumer: z
    .string()
    .optional()
    .meta({
      description: 'Consumer name. Without `from`, the read starts at its stored offset.',
      ...CONSUMER_NAME_FORM,
      examples: ['audit'],
    }),
  commit: z
    .union([z.string(), z.int()])
    .optional()
    .meta({
      description:
        'The `cursor` of the previous page, once that is processed. Stores its offset unless a higher one is stored, then reads from there. A plain offset needs `generation` once the consumer has been rewound, and `Varve-Source-Id` once the stream has been restored.',
      ...COMMIT_FORMS,
    }),
  generation: z
    .int()
    .optional()
    .describe(
      'For a plain offset in `commit`: the `generation` of its page. If the consumer was rewound since, nothing is stored: the read starts at the stored offset with the warning `commit_ignored`, or with `from` gets 409 `consumer_rewound`.',
    ),
  track: z.boolean().optional().meta({
    description: 'Prefers the stored offset, so that `from` applies only to the first read.',
    default: false,
  }),
  from_default: z
    .union([z.string(), z.int()])
    .optional()
    .meta({
      description: 'Start position for a consumer without a stored offset.',
      ...POSITION_FORMS,
      default: 'first',
      examples: ['next'],
    }),
};

type ConsumerParameters = z.output<z.ZodObject<typeof CONSUMER_PARAMETERS>>;

/** What a request states beside its parameters. */
export interface ReadContext {
  /** From the header `Varve-Source-Id`. */
  readonly source: Source | undefined;
  /** The `selectionHash` of a request that reads messages as a consumer. */
  readonly selection?: number | undefined;
}

export function readingConsumer(
  parameters: ConsumerParameters,
  context: ReadContext,
): ReadingConsumer | undefined {
  const { consumer, commit, generation, track = false, from_default } = parameters;
  if (consumer === undefined) {
    rejectWithoutConsumer(parameters);
    return undefined;
  }
  const name = validName(parseConsumerName(consumer), 'consumer');
  if (commit !== undefined && isNeverStored(name)) {
    throw invalid(
      'commit',
      `commit: offsets are never stored for ${JSON.stringify(name)} because it starts with "amq.ctag-"; use another name`,
    );
  }
  return {
    name,
    ...(commit !== undefined && {
      commit: parseCommit('commit', commit, { ...context, generation }),
    }),
    selection: context.selection,
    track,
    otherwise: otherwise(from_default),
  };
}

/** A cursor, or else an offset: in `commit` the first unread one, and in `through` the one before that. */
export function parseCommit(
  field: 'commit' | 'through',
  given: string | number,
  stated: ReadContext & { readonly generation: number | undefined },
): Commit {
  const cursor = requestCursor(given);
  if (cursor === undefined) {
    const value = typeof given === 'number' && given >= 0 ? given : Number.NaN;
    const next = field === 'through' ? value + 1 : value;
    if (Number.isSafeInteger(next)) return { ...stated, next, input: { field, value } };
    throw invalid(field, `${field} must be the cursor of a page, unchanged, or an offset`);
  }
  const { offset: next, source, generation = stated.generation } = cursor;
  const { selection = stated.selection } = cursor;
  if (selection !== (stated.selection ?? selection)) {
    throw new LogError(
      `${field} is the cursor of a read with another key or filter, so it could skip messages; repeat that read's key and filter, or give each its own consumer`,
      { code: 'selection_mismatch', details: { field } },
    );
  }
  return { next, source, generation, selection, input: { field, value: next } };
}

/** Ignoring these would let a reader rely on an offset that was never stored. */
function rejectWithoutConsumer(parameters: ConsumerParameters): void {
  const defaults = {
    commit: undefined,
    generation: undefined,
    track: false,
    from_default: 'first',
  };
  for (const field of ['commit', 'generation', 'track', 'from_default'] as const) {
    if (parameters[field] === undefined || parameters[field] === defaults[field]) continue;
    throw invalid(field, `${field} requires the consumer parameter`);
  }
}

function otherwise(text: string | number | undefined): { position: Position; from?: string } {
  if (text === undefined || text === 'first') return { position: { kind: 'first' } };
  const parsed = parsePosition(String(text));
  const reason = parsed.kind === 'ok' ? fallbackError(parsed.position) : parsed.reason;
  if (parsed.kind === 'ok' && reason === undefined) {
    return { position: parsed.position, from: String(text) };
  }
  throw new LogError(`from_default: ${reason}`, {
    code: 'invalid_offset',
    details: { field: 'from_default' },
  });
}

function fallbackError({ kind }: Position): string | undefined {
  return kind === 'stored'
    ? '"stored" cannot be its own fallback; use another position'
    : undefined;
}
