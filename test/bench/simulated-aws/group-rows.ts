/** Groups on slow stores: one group's rate of single-message claims, and how fast it drains a backlog. */

import { batchOf, idOf, streamName } from '../../support/batches.ts';
import { encodeRequest } from '../../support/http/raw-connection.ts';
import { type Work, work } from '../group-load.ts';
import type { Result } from '../results.ts';
import { createFastLog } from './fast-log.ts';
import { openMany, type RowOptions } from './publish-rows.ts';
import { startSimulated } from './start-simulated.ts';

const STREAM = '/v1/streams/worked';
const GROUP = `${STREAM}/groups/g`;
const TYPE = 'application/json';
const CHUNK_MESSAGES = 1_000;
/** More than any group can process. */
const BACKLOG_PER_SECOND = 250;

export interface GroupRow {
  readonly members: number;
  /** Whether a round settles and receives in one request instead of two. */
  readonly together: boolean;
}

export async function measureGroupTurns(
  { seed, scale, seconds }: RowOptions,
  { members, together }: GroupRow,
): Promise<Result['figures']> {
  const service = await startSimulated({ seed, lingerMs: 0 });
  const connections = await openMany(service, members);
  try {
    const [first] = connections;
    if (first === undefined) throw new Error('no connection');
    const messages = Array.from({ length: CHUNK_MESSAGES }, () => ({ text: 'work' }));
    const body = Buffer.from(JSON.stringify({ messages }));
    const path = `${STREAM}/messages?create=true`;
    for (let chunk = 0; chunk < 40; chunk++) {
      await first.send(encodeRequest({ method: 'POST', path, contentType: TYPE, body }));
    }
    await first.send(encodeRequest({ method: 'PUT', path: GROUP }));
    service.stores.setScale(scale);
    return figuresOf(await work({ connections, path: GROUP, max: 1, seconds, together }), members);
  } finally {
    for (const connection of connections) connection.close();
    await service.end();
  }
}

/** Each claim is one chunk of a thousand messages, in an object that this process has not cached. */
export async function measureBacklog(
  { seed, scale, seconds }: RowOptions,
  members: number,
): Promise<Result['figures']> {
  const service = await startSimulated({ seed, lingerMs: 0 });
  const connections = await openMany(service, members);
  try {
    const log = createFastLog(service.stores);
    const batch = batchOf(...Array.from({ length: CHUNK_MESSAGES }, () => 'work'.repeat(25)));
    const append = { stream: streamName('worked'), batch, createAs: idOf(1) };
    for (let chunk = 0; chunk < BACKLOG_PER_SECOND * seconds; chunk++) {
      await log.commit([{ ...append, timeMs: Date.now() }]);
    }
    await connections[0]?.send(encodeRequest({ method: 'PUT', path: GROUP }));
    service.stores.setScale(scale);
    const done = await work({ connections, path: GROUP, max: 1_000, seconds, together: true });
    return { 'messages/s': done.messages / done.seconds };
  } finally {
    for (const connection of connections) connection.close();
    await service.end();
  }
}

function figuresOf({ turns, seconds }: Work, members: number): Result['figures'] {
  return {
    'claims given and settled/s': turns / seconds,
    'ms a turn': (members * seconds * 1_000) / turns,
  };
}
