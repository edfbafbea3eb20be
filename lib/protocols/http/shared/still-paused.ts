/** Tells the caller that a declaration has kept a pause (SPEC SC2, PU1). */
import type { Warnings } from './warnings.ts';

export function warnStillPaused(warnings: Warnings, subject: string, path = ''): void {
  warnings.add(
    'still_paused',
    `${path}paused`,
    `${subject} stays paused; resume it, or declare it with paused: false`,
  );
}
