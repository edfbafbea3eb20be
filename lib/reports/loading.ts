/** Loads the descriptions of many resources. */
import { asFields } from '../wire/fields.ts';

/** Undefined if the resource is gone or the caller may not read it. */
export function optional<Value>(request: Promise<Value>): Promise<Value | undefined> {
  return request.catch((error) => {
    if (error.status === 403 || error.status === 404) return undefined;
    throw error;
  });
}

/** Few at a time, so that one caller neither starts dozens of functions nor fills a browser's connections. */
export async function loadEach<Item, Result>(
  items: readonly Item[],
  signal: AbortSignal | undefined,
  load: (item: Item) => Promise<Result | undefined>,
): Promise<Result[]> {
  const results: (Result | undefined)[] = [];
  const pending = items.entries();
  const work = async () => {
    for (const [index, item] of pending) {
      signal?.throwIfAborted();
      results[index] = await load(item);
    }
  };
  await Promise.all(Array.from({ length: 3 }, work));
  return results.filter((result) => result !== undefined);
}

/** An error's message without the fix that applies only to callers of the HTTP API. */
export function withoutHttpAdvice(error: unknown): string {
  const { message, details } = asFields(error);
  const { hint } = asFields(details);
  return hint ? String(message).replace(`; ${hint}`, '') : String(message);
}
