/** Latency for one ordinary client while thousands of others hold connections, and the server's memory (Linux). */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { Crowd, get, post } from '../../e2e/crowd/crowd.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const MIB = 1024 * 1024;
const PROBES = 400;
const RECOVERY_MS = 10_000;

export const CROWD_ROWS = {
  'crowd: 2 000 idle connections': (place) => measure(place, 2_000, ''),
  'crowd: 500 unfinished bodies': (place) =>
    measure(place, 500, post('half', 4 * MIB) + 'x'.repeat(65_536)),
  'crowd: 400 unread 4 MiB pages': (place) =>
    measure(place, 400, get('pages/messages?max_bytes=4194304')),
  'crowd: 1 000 stalled followers': (place) => measure(place, 1_000, get('pages/messages?as=sse')),
  'crowd: 10 000 long polls': (place) =>
    measure(place, 10_000, get('pages/messages?from=8&wait=20')),
};

async function measure({ entry }, connections, request) {
  using folder = temporaryFolder();
  const server = await startServerProcess({ data: folder.path, entry });
  const probe = new Worker(new URL('../probe-thread.ts', import.meta.url), {
    workerData: server.port,
  });
  const p99Ms = async () => {
    probe.postMessage(PROBES);
    return (await once(probe, 'message'))[0];
  };
  const residentMib = () =>
    Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))[1]) / 1024;
  try {
    for (let count = 0; count < 8; count++) {
      await fetch(`${server.url}/v1/streams/pages/messages?create=true`, {
        method: 'POST',
        body: 'x'.repeat(MIB - 1),
      });
    }
    await p99Ms();
    const figures = { 'alone p99 ms': await p99Ms(), 'before MiB': residentMib() };
    {
      using crowd = await Crowd.open(server.port, connections);
      crowd.write(request);
      Object.assign(figures, { 'p99 ms': await p99Ms(), 'during MiB': residentMib() });
    }
    await pause(RECOVERY_MS);
    return { ...figures, 'after MiB': residentMib() };
  } finally {
    await probe.terminate();
    await server.end('SIGTERM');
  }
}
