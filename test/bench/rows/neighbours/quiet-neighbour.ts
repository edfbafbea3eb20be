/** A client that publishes, reads, works and delays at a low rate. It has its own thread, so that the load's client cannot delay it. */
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { type Call, callerOf, workOneJob } from '../../../support/busy-folder.ts';

const DELAY_MS = 200;

/** `ping` needs only the server's event loop. */
export type Activity = 'ping' | 'publish' | 'read' | 'work' | 'delay';

export interface Sample {
  readonly activity: Activity;
  /** For a delay, the time after it was due. */
  readonly ms: number;
  readonly isRefused: boolean;
}

export interface Neighbour {
  /** The requests that have ended since the last call. */
  take(): Promise<readonly Sample[]>;
  stop(): Promise<unknown>;
}

export async function startNeighbour(url: string): Promise<Neighbour> {
  const worker = new Worker(import.meta.filename, { workerData: url });
  await once(worker, 'message');
  return {
    async take() {
      worker.postMessage('take');
      const [samples] = await once(worker, 'message');
      return samples;
    },
    stop: () => worker.terminate(),
  };
}

async function awaitDelayed(call: Call): Promise<void> {
  const path = '/v1/streams/neighbour-delays';
  const { next } = await call<{ next: number }>(`GET ${path}/messages?from=next`);
  await call(`POST ${path}/messages`, { messages: [{ text: 'later', delay_ms: DELAY_MS }] });
  await call(`GET ${path}/messages?from=${next}&wait=20s`);
}

async function runNeighbour(call: Call): Promise<void> {
  for (const path of ['streams/neighbour', 'streams/neighbour-delays', 'queues/neighbour-jobs'])
    await call(`PUT /v1/${path}`, {});
  const messages = '/v1/streams/neighbour/messages';
  const activities: readonly (readonly [Activity, everyMs: number, () => Promise<unknown>])[] = [
    ['ping', 20, () => call('GET /health/live')],
    ['publish', 50, () => call(`POST ${messages}`, { messages: [{ text: 'quiet' }] })],
    ['read', 200, () => call(`GET ${messages}?from=-1`)],
    ['work', 200, () => workOneJob(call, 'neighbour-jobs')],
    ['delay', 500, () => awaitDelayed(call)],
  ];
  const samples: Sample[] = [];
  parentPort?.on('message', () => parentPort?.postMessage(samples.splice(0)));
  parentPort?.postMessage('ready');
  for (const [activity, everyMs, run] of activities) {
    void (async () => {
      // No catching up after a stall, which would hide it among quick samples.
      for (;;) {
        const dueMs = performance.now() + (activity === 'delay' ? DELAY_MS : 0);
        const isRefused = await run().then(
          () => false,
          () => true,
        );
        samples.push({ activity, ms: performance.now() - dueMs, isRefused });
        await wait(everyMs);
      }
    })();
  }
}

if (!isMainThread) await runNeighbour(callerOf(workerData));
