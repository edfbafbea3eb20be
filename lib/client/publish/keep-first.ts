/**
 * Sends one attempt of a `keepFirst` publish (SPEC M17). 0.12.0 refuses the parameter `keep_first`, and keeps the first
 * message without it. Its instances can run beside newer ones, so each of the two refusals leads to the other form.
 */

import { ClientError } from '../shared/client-error.ts';
import { KEY_REUSED } from './idempotency.ts';
import { withEffects } from './publish-batch.ts';

const PARAMETER = 'keep_first';
const REQUESTS_MAX = 30;

type KeepFirstQuery = { readonly [PARAMETER]?: true };

interface Keeping {
  readonly keepFirst?: boolean | undefined;
  readonly isRouted?: boolean | undefined;
  readonly isRepeatable?: boolean;
}

export function keepingFirst<Result>(
  send: (query: KeepFirstQuery) => Promise<Result>,
  { keepFirst, isRouted = false, isRepeatable = false }: Keeping,
): Promise<Result> {
  return keepFirst ? alternate(send, isRouted && !isRepeatable) : send({});
}

/** `isRefusalFinal`: other destinations may have stored messages that a repeat would store again, so the parameter goes first. */
async function alternate<Result>(
  send: (query: KeepFirstQuery) => Promise<Result>,
  isRefusalFinal: boolean,
): Promise<Result> {
  let hasParameter = isRefusalFinal;
  let mayBeStored = false;
  for (let requests = 1; ; requests++) {
    try {
      return await send(hasParameter ? { [PARAMETER]: true } : {});
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      mayBeStored ||= error.sideEffects === 'possible';
      const isOver = requests === REQUESTS_MAX || (mayBeStored && isRefusalFinal);
      if (isOver || !asksForOtherForm(error, hasParameter)) throw withEffects(error, mayBeStored);
      hasParameter = !hasParameter;
    }
  }
}

function asksForOtherForm({ code, details }: ClientError, hasParameter: boolean): boolean {
  return hasParameter ? details['field'] === PARAMETER : code === KEY_REUSED;
}
