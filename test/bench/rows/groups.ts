/**
 * Group throughput with a thousand messages per claim and with one, and the effect of ten thousand groups on one
 * stream. One server, over HTTP, synced.
 */
import { join } from 'node:path';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { type Workers, work } from '../group-load.ts';
import { memoryOf } from '../memory.ts';

const STREAM = '/v1/streams/worked';
const TOGETHER = 1_000;
const BODY = 'x'.repeat(256);
const TYPE = 'application/json';

export interface GroupOptions {
  readonly folder: string;
  readonly under: readonly string[];
  readonly entry?: string;
  readonly seconds: number;
  /** The number of messages in the stream. */
  readonly messages: number;
  /** The number of groups in addition to the measured ones. */
  readonly groups: number;
  progress(text: string): void;
}

export async function measureGroups(options: GroupOptions) {
  const { folder, under, entry, groups, progress, seconds } = options;
  const server = await startServerProcess({ data: join(folder, 'groups'), under, entry });
  const lanes = await Promise.all(
    Array.from({ length: 64 }, () => RawConnection.open(server.port)),
  );
  try {
    progress('publishing what is to be worked on');
    await fill(lanes, options.messages);
    const measured = async (name: string, load: Omit<Workers, 'path' | 'seconds'>) => {
      progress(`groups, ${name}`);
      const path = await declare(server, name);
      return await work({ ...load, path, seconds });
    };
    const one = { max: TOGETHER, together: true, connections: lanes.slice(0, 1) };
    const [alone, four] = [
      await measured('alone', one),
      await measured('four', { ...one, connections: lanes.slice(0, 4) }),
    ];
    const singles = { max: 1, together: false };
    const eight = await measured('eight', { ...singles, connections: lanes.slice(0, 8) });
    const all = await measured('all', { ...singles, connections: lanes });
    const before = await memoryOf(server.pid);
    const startMs = performance.now();
    await declareMany(lanes, { groups, progress });
    const declaredS = (performance.now() - startMs) / 1_000;
    const after = await memoryOf(server.pid);
    const crowded = await measured('crowded', { ...singles, connections: lanes.slice(0, 8) });
    return {
      'messages/s, claims of 1 000, 1 member': alone.messages / alone.seconds,
      'messages/s, claims of 1 000, 4 members': four.messages / four.seconds,
      'receive + ack/s, 8 members': eight.turns / eight.seconds,
      'receive + ack/s, 64 members': all.turns / all.seconds,
      [`groups declared/s, ${groups}`]: groups / declaredS,
      'RSS MiB before': before.residentMib,
      'RSS MiB with them': after.residentMib,
      'receive + ack/s beside them': crowded.turns / crowded.seconds,
    };
  } finally {
    for (const lane of lanes) lane.close();
    await server.end('SIGTERM');
  }
}

async function fill(lanes: readonly RawConnection[], count: number): Promise<void> {
  const messages = Array.from({ length: TOGETHER }, () => ({ text: BODY }));
  const body = Buffer.from(JSON.stringify({ messages }));
  const path = `${STREAM}/messages?create=true`;
  const publish = encodeRequest({ method: 'POST', path, contentType: TYPE, body });
  let left = Math.ceil(count / TOGETHER);
  await Promise.all(
    lanes.slice(0, 4).map(async (lane) => {
      while (left-- > 0) await lane.send(publish);
    }),
  );
}

async function declare({ url }: ServerProcess, name: string): Promise<string> {
  const path = `${STREAM}/groups/${name}`;
  const answer = await fetch(`${url}${path}`, { method: 'PUT' });
  if (answer.status !== 201) throw new Error(`${path}: ${answer.status}`);
  return path;
}

async function declareMany(
  lanes: readonly RawConnection[],
  { groups, progress }: Pick<GroupOptions, 'groups' | 'progress'>,
): Promise<void> {
  let next = 0;
  await Promise.all(
    lanes.map(async (lane) => {
      while (next < groups) {
        const number = next++;
        if (number % 1_000 === 0) progress(`declaring groups, ${number} of ${groups}`);
        await lane.send(encodeRequest({ method: 'PUT', path: `${STREAM}/groups/more-${number}` }));
      }
    }),
  );
}
