/** Accepts that a change removes or repeats messages (SPEC T60). */
import { ClientError } from '../shared/client-error.ts';

export interface ConsentOptions {
  /** Makes the change even if it removes stored messages, or repeats them to a push target. Otherwise it rejects with `would_remove`. */
  readonly acceptLoss?: boolean | undefined;
}

export function isRefusedLoss(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'would_remove';
}

/** Sends the consent only after a refusal, because 0.12.0 answers `accept_loss` with 400. */
export async function withConsent<Result>(
  acceptLoss: boolean | undefined,
  send: (consent: ConsentOptions) => Promise<Result>,
): Promise<Result> {
  try {
    return await send({});
  } catch (error) {
    if (acceptLoss !== true || !isRefusedLoss(error)) throw error;
    return await send({ acceptLoss });
  }
}
