/** The notice that slow calls to a push target hold up other keys (SPEC PU34). */

import type { PushStatus } from '../client/connect.ts';

const REMEDY =
  'if only some keys are slow, set max_in_flight_per_key to 4, and give the target a batch_size of 1 and a concurrency of 100, which costs more calls';

/** Only a notice, because the work progresses. The keys are quoted, so that they cannot pass for other text. */
export function slowCallsFinding(keys: PushStatus['slow_keys'] = []) {
  if (keys.length === 0) return false;
  const names = keys.map(({ key }) => (key === null ? '(no key)' : JSON.stringify(key)));
  const cause = `a call lasts as long as its slowest message, and the slow keys are probably among ${names.join(', ')}`;
  return {
    tone: 'warn',
    text: 'slow calls hold up other keys',
    advice: `has slow calls that hold up other keys: ${cause}; ${REMEDY}`,
    keys: keys.map(({ key }) => key),
    isNotice: true,
  } as const;
}
