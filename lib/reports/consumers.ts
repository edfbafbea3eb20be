/** Finds the consumers that are behind their streams, with a bounded number of requests. */
import type { Client, ConsumerInfo, StreamInfo } from '../client/connect.ts';
import { loadEach } from './loading.ts';

/** Each takes one request. */
const STREAMS_MAX = 100;
const CONSUMERS_PER_STREAM_MAX = 100;
const SHOWN_MAX = 20;

export interface LaggingConsumers {
  /** The highest lag first. */
  readonly items: readonly (ConsumerInfo & { readonly stream: string })[];
  /** Further consumers may lag: a limit was reached, or a list could not be read. */
  readonly has_more: boolean;
}

/** Checks the longest streams, because no lag exceeds its stream's length. */
export async function laggingConsumers(
  client: Client,
  streams: readonly StreamInfo[],
): Promise<LaggingConsumers> {
  const filled = streams
    .filter(({ messages }) => messages > 0)
    .sort((a, b) => b.messages - a.messages);
  const lists = await loadEach(filled.slice(0, STREAMS_MAX), undefined, async ({ name }) => {
    const listing = client.stream(name).consumers({ limit: CONSUMERS_PER_STREAM_MAX });
    const consumers = await Array.fromAsync(listing).catch(() => undefined);
    return consumers?.map((consumer) => ({ stream: name, ...consumer }));
  });
  const lagging = lists
    .flat()
    .filter(({ lag }) => lag.messages > 0)
    .sort((a, b) => b.lag.messages - a.lag.messages);
  const complete = lists.filter(({ length }) => length < CONSUMERS_PER_STREAM_MAX);
  return {
    items: lagging.slice(0, SHOWN_MAX),
    has_more: lagging.length > SHOWN_MAX || complete.length < filled.length,
  };
}
