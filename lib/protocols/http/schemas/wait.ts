/** The `wait` of reads and receives: whole seconds, or a duration (SPEC IN18). */
import * as z from 'zod';
import { exactNumber } from '../../../core/exact-number.ts';
import { WAIT_SECONDS_MAX } from '../../../core/log/limits.ts';
import { describeValue } from '../../../core/quote.ts';
import { parseDuration } from '../../../core/values/duration.ts';
import { invalid } from '../../../services/shared/log-error.ts';

export function waitField() {
  return z
    .union([z.number(), z.string()])
    .optional()
    .meta({
      description:
        'How long to wait for the first message: whole seconds, or a duration such as `500ms`.',
      anyOf: [
        { type: 'integer', minimum: 0, maximum: WAIT_SECONDS_MAX },
        { type: 'string', pattern: '^(?:(?:1?[0-9]|20)s|[0-9]{1,4}ms)$' },
      ],
      default: 0,
    });
}

export function waitMs(wait: string | number | undefined): number {
  if (wait === undefined || wait === '') return 0;
  const seconds = typeof wait === 'number' ? wait : exactNumber(wait);
  const parsed = parseDuration(Number.isInteger(seconds) ? `${seconds}s` : String(wait));
  if (parsed.kind === 'ok' && parsed.ms <= WAIT_SECONDS_MAX * 1_000) return parsed.ms;
  throw invalid(
    'wait',
    `wait must be at most ${WAIT_SECONDS_MAX} seconds, as whole seconds or a duration such as 500ms, not ${describeValue(wait)}`,
  );
}
