/** Encodes server-sent events (SPEC LR3). Bodies with line breaks use base64, so they cannot inject events. */

import { parseEventSourceId, type Source } from '../../../core/log/source-id.ts';
import type { Warning } from '../../../core/warnings/warning.ts';
import type { FollowEvent, Progress } from '../../../services/read/follow-stream.ts';
import type { EventBytes } from '../shared/response.ts';
import type { BodyEncoding } from './message-json.ts';
import { serializeGap } from './page-response.ts';
import { batchEvent } from './shared-batch.ts';

export type SentEvent = Exclude<FollowEvent, { kind: 'advance' }>;

/** The part of an event's id that is the same for the whole response. */
export interface EventOrigin {
  readonly sourceId: string;
  readonly generation?: number | undefined;
  readonly hasTime: boolean;
}

export function encodeEvent(
  event: SentEvent,
  origin: EventOrigin,
  encoding: BodyEncoding,
): EventBytes {
  const id = idLine(event.progress, origin);
  switch (event.kind) {
    case 'batch': {
      const shared = batchEvent(event, encoding);
      return typeof shared === 'string' ? id + shared : [Buffer.from(id), ...shared];
    }
    case 'ping':
      return `${id}event: ping\ndata: {"next":${event.next},"tail":${event.tail}}\n\n`;
    case 'gap':
      return `${id}event: gap\ndata: ${JSON.stringify(serializeGap(event.gap))}\n\n`;
  }
}

/** EventSource shows no response headers, so this warning is also an event. */
export function encodeRestoredEvent(
  progress: Progress,
  origin: EventOrigin,
  { message }: Warning,
): EventBytes {
  const data = JSON.stringify({ next: progress.covered + 1, message });
  return [Buffer.from(`${idLine(progress, origin)}event: restored\ndata: ${data}\n\n`)];
}

export function encodeErrorEvent(
  progress: Progress,
  origin: EventOrigin,
  problem: object,
): EventBytes {
  const id = idLine(progress, origin);
  return [Buffer.from(`${id}event: error\ndata: ${JSON.stringify(problem)}\n\n`)];
}

/** EventSource reconnects after any end, so a completed read postpones that by a day (SPEC IN9). */
export function encodeDone(
  progress: Progress,
  origin: EventOrigin,
  isComplete: boolean,
): EventBytes {
  const retry = isComplete ? 'retry: 86400000\n' : '';
  return `${idLine(progress, origin)}${retry}data: [DONE]\n\n`;
}

export interface EventPosition extends Omit<Progress, 'timeMs'> {
  /** Lets a resume notice that the stream was recreated or restored. Absent in ids issued by version 0.1. */
  readonly source?: Source;
  /** Lets a resume notice that its consumer was rewound (SPEC C9). */
  readonly generation?: number;
}

function idLine(
  { covered, count, bytes, timeMs }: Progress,
  { sourceId, generation, hasTime }: EventOrigin,
): string {
  const start = `id: ${covered},${count},${bytes},${sourceId}`;
  if (hasTime) return `${start},${generation ?? ''},${timeMs}\n`;
  return generation === undefined ? `${start}\n` : `${start},${generation}\n`;
}

/** Undefined for a malformed id. */
export function parseEventId(text: string): EventPosition | undefined {
  const match =
    /^(-1|[0-9]{1,16}),([0-9]{1,16}),([0-9]{1,16})(?:,([\w-]+)(?:,(?!$)(-?[0-9]{1,16})?(?:,([0-9]{1,15}))?)?)?$/.exec(
      text.trim(),
    );
  if (match === null) return undefined;
  const [covered = 0, count = 0, bytes = 0] = match.slice(1).map(Number);
  const isExact = [covered, count, bytes].every(Number.isSafeInteger);
  const source = match[4] === undefined ? undefined : parseEventSourceId(match[4]);
  if (match[4] !== undefined && source === undefined) return undefined;
  return isExact && covered < Number.MAX_SAFE_INTEGER
    ? {
        covered,
        count,
        bytes,
        ...(source && { source: match[6] ? { ...source, timeMs: Number(match[6]) } : source }),
        ...(match[5] && { generation: Number(match[5]) }),
      }
    : undefined;
}
