/** Rows for the elections and stored offsets of stream clients, on two servers in virtual time, without sockets. */
import { Elections } from '../../../lib/services/consumers/elections.ts';
import { PendingOffsets } from '../../../lib/services/consumers/pending-offsets.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { Presence } from '../../../lib/services/subscriptions/presence.ts';
import { median } from '../load.ts';
import { createFleet } from './fleet.ts';

const GROUPS = 100;
const MINUTE_MS = 60_000;

export const STREAM_CLIENT_ROWS = Object.fromEntries(
  Object.entries({ elections: measureElections, 'stored offsets': measureOffsets }).map(
    ([row, measure]) => [
      `stream clients: ${row}`,
      ({ seed }) => {
        const fleet = createFleet(seed);
        return fleet.run(measure(fleet));
      },
    ],
  ),
);

async function startElections(fleet) {
  const { components, telemetry } = fleet.open(fleet.slow);
  const presence = new Presence({ components, telemetry, ownsStore: false });
  await presence.start();
  const elections = new Elections({ components, telemetry, presence });
  elections.start();
  return (name, activate = () => {}) =>
    elections.join({ streamId: 's', name, partition: 1, activate, deactivate: async () => {} });
}

async function unitsPerSecond({ totals }, minute) {
  const before = { ...totals };
  await minute();
  return { reads: (totals.read - before.read) / 60, writes: (totals.write - before.write) / 60 };
}

/** Each group has a member on both servers, and the second takes over. The units include presence. */
async function measureElections(fleet) {
  const [joinFirst, joinSecond] = [await startElections(fleet), await startElections(fleet)];
  const figures = {};
  const handovers = [];
  for (const count of [0, 1, GROUPS]) {
    while (handovers.length < count) {
      const name = `g${handovers.length}`;
      await joinFirst(name);
      await fleet.sleep(37 * handovers.length);
      const [startMs, active] = [fleet.clock.elapsedMs(), Promise.withResolvers()];
      await joinSecond(name, active.resolve);
      await active.promise;
      handovers.push(fleet.clock.elapsedMs() - startMs);
    }
    const { reads, writes } = await unitsPerSecond(fleet, () => fleet.sleep(MINUTE_MS));
    figures[`read units/s a server with ${count} groups`] = reads / 2;
    figures[`write units/s a server with ${count} groups`] = writes / 2;
  }
  return {
    ...figures,
    'median handover ms': median(handovers),
    'longest handover ms': Math.max(...handovers),
  };
}

/** One consumer stores an offset every 10 ms. */
async function measureOffsets(fleet) {
  const { components } = fleet.open(fleet.slow);
  const count = MINUTE_MS / 10;
  const record = { body: new Uint8Array(1), contentType: 'application/octet-stream' };
  const batch = encodeBatch(Array(count).fill(record), true);
  await publishMessages(components, { stream: 's', batch, create: true });
  const offsets = new PendingOffsets(components, { isBilled: true });
  const report = (error) => {
    throw error;
  };
  const { reads, writes } = await unitsPerSecond(fleet, async () => {
    for (let next = 1; next <= count; next++) {
      void offsets.set({ stream: 's', name: 'c', next, writer: fleet, report });
      await fleet.sleep(10);
    }
  });
  return { 'read units/s': reads, 'write units/s': writes };
}
