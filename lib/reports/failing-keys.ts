/** The wording for the keys whose calls to a push target keep failing (SPEC PU33). */

import type { PushStatus } from '../client/connect.ts';

export type FailingKey = NonNullable<PushStatus['failing_keys']>[number];

export const FAILING_KEY_ADVICE =
  'new messages go on; after a repair, resume the target to end the probes';

/** The key is quoted, so that it cannot pass for other text. `said` is what the target said about the failure. */
export function failingKeyText(
  { key, stream, offset, probed, last_error: error }: FailingKey,
  { since, said }: { readonly since: string; readonly said: string | undefined },
): string {
  const name = key === null ? '(no key)' : JSON.stringify(key);
  const state = probed ? 'is retried only by probes, and has failed' : 'has failed';
  const cause = said === undefined ? error.code : `${error.code}: ${said}`;
  return `${name} ${state} since ${since}, at offset ${offset} of ${stream} (${cause})`;
}
