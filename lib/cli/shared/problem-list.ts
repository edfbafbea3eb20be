/** An error that lists several problems is printed as several lines. Any other stays on one. */
import { ClientError } from '../../client/shared/client-error.ts';
import { UsageError } from '../../core/usage-error.ts';
import { asFields } from '../../wire/fields.ts';

export class ProblemList extends UsageError {
  constructor(problems: readonly string[]) {
    super(problems.join('\n'));
  }
}

/** `message` is the error's own, with any advice. */
export function linesOf(error: unknown, message: string): readonly string[] {
  return isList(error) || isList(asFields(error)['cause']) ? message.split('\n') : [message];
}

function isList(error: unknown): boolean {
  return (
    error instanceof ProblemList || (error instanceof ClientError && 'fields' in error.details)
  );
}
