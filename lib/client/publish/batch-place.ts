/** Names the message of a batch that the client refuses. */
import { ClientError } from '../shared/client-error.ts';

/** Keeps `details.field`, and adds `details.index`. A single message needs no place. */
export function throwAt(error: unknown, index: number, count: number): never {
  if (count === 1 || !(error instanceof ClientError)) throw error;
  throw new ClientError(`${error.message} (at messages[${index}])`, {
    ...error,
    details: { ...error.details, index },
    cause: error.cause,
  });
}

export function mapBatch<Item, Result>(
  messages: readonly Item[],
  convert: (message: Item, index: number) => Result,
): Result[] {
  return messages.map((message, index) => {
    try {
      return convert(message, index);
    } catch (error) {
      return throwAt(error, index, messages.length);
    }
  });
}
