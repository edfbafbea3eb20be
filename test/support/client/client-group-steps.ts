/** Helpers for group tests that use the client library. */
import { onTestFinished } from 'vitest';
import type { Client } from '../../../lib/client/connect.ts';
import type { Group } from '../../../lib/client/resources/group.ts';
import type { MemberOptions } from '../../../lib/client/work/member.ts';
import type { DeliveredMessage } from '../../../lib/client/work/received.ts';
import type { Handler, HandlerOptions } from '../../../lib/client/work/work.ts';

export const groupOf = (client: Client) => client.group({ stream: 's', name: 'g' });

/** The lease is long enough that the test timer, which skips short waits, never extends it. */
export const QUIET = { lease: '1m', backoff: { base: 0 } } as const;

/** Aborts when the test ends, so that workers do not outlive the server. */
export function endWithTest(): AbortController {
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  return ending;
}

interface Work extends MemberOptions, HandlerOptions {
  /** Stops after the handler has received this many messages. */
  readonly count: number;
  readonly handler?: Handler;
}

/** Returns the messages that a member received, in order. */
export async function work(
  group: Group,
  { count, handler, ...options }: Work,
): Promise<readonly DeliveredMessage[]> {
  const ending = endWithTest();
  const seen: DeliveredMessage[] = [];
  const handle: Handler = async (message, context) => {
    seen.push(message);
    if (seen.length === count) ending.abort();
    await handler?.(message, context);
  };
  await group.work(handle, { signal: ending.signal, ...options });
  return seen;
}
