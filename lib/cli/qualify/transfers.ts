/** Measures the link between this machine and the API with the largest requests and responses (SPEC DR23). */
import { randomBytes } from 'node:crypto';
import { encodeFrame, MESSAGES_TYPE } from '../../wire/frame.ts';
import { encodeRecords } from '../../wire/record.ts';
import { MESSAGE_BYTES_MAX, READ_BYTES_MAX } from '../../wire/request-limits.ts';
import { INVOKE_LATENCY, LINK_BYTES_PER_MS } from '../cost/store-latency.ts';
import type { TrialContext } from './trial.ts';

const MIB = 1024 * 1024;
const MESSAGES = READ_BYTES_MAX / MESSAGE_BYTES_MAX;
/** Leaves room for the frame in the request. */
const BODY_BYTES = MESSAGE_BYTES_MAX - 256;
const BATCH_BYTES = MESSAGES * BODY_BYTES;

export const ASSUMED_MIB_PER_SECOND = mibPerSecond(
  BATCH_BYTES,
  INVOKE_LATENCY.handlerMs + BATCH_BYTES / LINK_BYTES_PER_MS,
);

/** Publishes a batch that does not compress, and reads it from `round * MESSAGES`. Returns MiB a second. */
export async function transferBatch(
  context: TrialContext,
  round: number,
): Promise<{ readonly inward: number; readonly outward: number }> {
  const records = Array.from({ length: MESSAGES }, () =>
    encodeRecords([{ body: randomBytes(BODY_BYTES), contentType: 'application/octet-stream' }]),
  );
  const path = `${context.stream}/messages`;
  const published = await timed(context, `POST ${path}`, {
    headers: { 'content-type': MESSAGES_TYPE },
    body: encodeFrame(records),
  });
  const query = `from=${round * MESSAGES}&max_bytes=${READ_BYTES_MAX}&as=binary`;
  const read = await timed(context, `GET ${path}?${query}`);
  return {
    inward: mibPerSecond(BATCH_BYTES, published.outsideMs),
    outward: mibPerSecond(read.bytes, read.outsideMs),
  };
}

/** `outsideMs` excludes the time in the function, which the other figures cover. */
async function timed({ target, signal }: TrialContext, line: string, init?: RequestInit) {
  const startMs = performance.now();
  const response = await target.request(line, { ...init, signal });
  const { byteLength: bytes } = await response.arrayBuffer();
  return { bytes, outsideMs: performance.now() - startMs - serverMs(response) };
}

export function serverMs({ headers }: Response): number {
  const [, ms] = /total;dur=([\d.]+)/.exec(headers.get('server-timing') ?? '') ?? [];
  if (ms === undefined) throw new Error('the response has no Server-Timing header');
  return Number(ms);
}

function mibPerSecond(bytes: number, ms: number): number {
  return bytes / MIB / (ms / 1_000);
}
