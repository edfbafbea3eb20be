/** Runs replay-function.ts with Lambda's heap limits, on a copy of a fleet's table and on its bucket. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { STAGE } from '../../../lib/cli/cost/varve-bill.ts';
import { lambdaFlags } from '../functions/instance.ts';

const { maintainMemoryMb } = STAGE;
/** The default memory of the function that does each kind of work. */
export const MEMORY_MB = {
  draft: maintainMemoryMb,
  pack: maintainMemoryMb,
  index: maintainMemoryMb,
  scan: 1_024,
};
/** Keeps the requests and the pieces in memory as long as S3 would. */
export const DELAY_MS = { GET: 30, PUT: 400 };

export interface Task {
  readonly work: keyof typeof MEMORY_MB;
  readonly streams: readonly string[];
  /** Of a scan. */
  readonly filter?: string;
  readonly memoryMb?: number;
  /** Repeats the work until the process is warm. */
  readonly warmsUp?: boolean;
}

interface Usage {
  /** CPU microseconds of the first pass. */
  readonly cold: number;
  readonly warm: number | undefined;
  readonly peakMib: number;
}

/** Leaves the fleet's bucket as it is. Nothing reads a new piece, so those are discarded. */
async function serveBucket(objects, { work }: Task) {
  const uploads = new Map<string, Buffer>();
  const server = createServer(async (request, response) => {
    const sent = await buffer(request);
    const name = decodeURIComponent(request.url.split('?')[0].slice('/bucket/'.length));
    const [, start = 0, last = Number.POSITIVE_INFINITY] =
      /(\d+)-(\d+)/.exec(request.headers.range ?? '') ?? [];
    const stored = uploads.get(name) ?? (await objects.get(name));
    const body = stored?.subarray(Number(start), Number(last) + 1);
    if (request.method === 'PUT' && work !== 'pack') uploads.set(name, sent);
    setTimeout(() => response.end(body), DELAY_MS[request.method]);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server;
}

export async function runFunction(fleet, task: Task): Promise<Usage> {
  const { work, memoryMb = MEMORY_MB[work] } = task;
  const server = await serveBucket(fleet.objects, task);
  const child = fork(new URL('replay-function.ts', import.meta.url), {
    serialization: 'advanced',
    execArgv: lambdaFlags(memoryMb),
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
  });
  let usage: Usage | undefined;
  child.on('message', (message) => {
    usage = message;
  });
  child.send({
    ...task,
    memoryMb,
    endpoint: `http://127.0.0.1:${server.address().port}`,
    items: fleet.table.items(),
    nowMs: fleet.clock.nowMs(),
  });
  await once(child, 'close');
  server.close();
  if (usage === undefined) throw new Error(`the function failed to ${work}`);
  return usage;
}
