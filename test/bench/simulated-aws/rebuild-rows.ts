/** A rebuild of a read model: the client's `pages()` over a packed history, on new instances of the API function. */
import type { Client } from '../../../lib/client/connect.ts';
import { createApiFunction, runTicking } from './api-function.ts';
import { createFleet } from './fleet.ts';
import { type HistoryShape, OLD_PIECES, writeHistory } from './written-history.ts';

const NEW_PIECES = { pieceMessages: 65_536, blockBytes: 128 * 1024 };
const DAY_AT_A_TENTH = 8_640;

const SHAPES: { readonly [name: string]: HistoryShape } = {
  'a million events in pieces of 0.5.0': { count: 1_000_000, bytes: 256, ...OLD_PIECES },
  'events of 4 KiB in pieces of 0.5.0': { count: 100_000, bytes: 4_096, ...OLD_PIECES },
  '3 million events in new pieces': { count: 3_000_000, bytes: 256, ...NEW_PIECES },
  'a month at 0.1 a second in new pieces': {
    count: 30 * DAY_AT_A_TENTH,
    bytes: 256,
    segmentMessages: DAY_AT_A_TENTH,
    ...NEW_PIECES,
  },
  '300 daily pieces of 25 events': { count: 7_500, bytes: 256, segmentMessages: 25, ...OLD_PIECES },
};

/** Does not decode the events. Returns their number. */
async function rebuild(client: Client, options): Promise<number> {
  let next = 0;
  for await (const page of client.pages({ stream: 's', from: 0, ...options })) {
    if (page.start !== next) throw new Error(`a page starts at ${page.start}, not ${next}`);
    next += page.count;
  }
  return next;
}

async function measure(fleet, { count, pushInvocations, pageBytes }) {
  const { client, usage } = createApiFunction(fleet, { pushInvocations });
  const startMs = fleet.clock.elapsedMs();
  const getsBefore = fleet.objects.calls.get;
  const found = await runTicking(fleet, () => rebuild(client(), { pageBytes }));
  if (found !== count + 1) throw new Error(`found ${found} of ${count + 1} events`);
  const seconds = (fleet.clock.elapsedMs() - startMs) / 1_000;
  return { seconds, gets: fleet.objects.calls.get - getsBefore, ...usage };
}

async function measureRebuild(seed: number, shape: HistoryShape) {
  const fleet = createFleet(seed);
  const { count } = shape;
  await fleet.run(writeHistory(fleet, shape));
  const ahead = await measure(fleet, { count });
  const smallQuota = await measure(fleet, { count, pushInvocations: 2 });
  const single = await measure(fleet, { count, pageBytes: 4 * 1024 * 1024 });
  return {
    seconds: ahead.seconds,
    'events/s': count / ahead.seconds,
    'MB/s': ahead.sentBytes / 1e6 / ahead.seconds,
    instances: ahead.instances,
    requests: ahead.requests,
    GETs: ahead.gets,
    'push_invocations 2: events/s': count / smallQuota.seconds,
    'one page at a time: events/s': count / single.seconds,
    'one page at a time: requests': single.requests,
  };
}

export const REBUILD_ROWS = Object.fromEntries(
  Object.entries(SHAPES).flatMap(([name, shape]) =>
    [1, 2, 3].map((seed) => [`rebuild: ${name}, seed ${seed}`, () => measureRebuild(seed, shape)]),
  ),
);
