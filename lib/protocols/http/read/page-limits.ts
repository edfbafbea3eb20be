/** Caps page size under load, and wait time behind an ingress that bills for it (SPEC LR1). */

import { remainingMs } from '../../../core/access/permission.ts';
import { READ_BYTES_MAX } from '../../../core/log/limits.ts';
import type { RouteRequest } from '../shared/request.ts';
import { acceptsBlocks, type ReadFormat } from './read-format.ts';
import type { ReadParameters } from './read-parameters.schemas.ts';

/** Larger pages take over a millisecond to encode, so they wait for a time slice. */
export const LARGE_PAGE_BYTES = 256 * 1024;
/** The number of queued readers above which pages shrink. */
const QUEUED_READERS_MAX = 16;
/** Far more than the frame headers of a page of blocks need. */
const FRAME_HEADERS_BYTES_MAX = 16 * 1024;

export function pageBytesMax({ turns, unsent }: RouteRequest): number {
  const isOverloaded = turns.pages.count() > QUEUED_READERS_MAX;
  return isOverloaded ? LARGE_PAGE_BYTES : unsent.pageBytesMax();
}

/** Empty unless the reader accepts stored blocks. A block holds about 1 MiB, so the default is the largest page. */
export function blockLimit(
  request: RouteRequest,
  format: ReadFormat,
  { max_bytes: requested = READ_BYTES_MAX }: ReadParameters,
): { readonly blockBytesMax?: number } {
  if (format !== 'binary' || !acceptsBlocks(request.raw.headers.get('accept'))) return {};
  const responseBytesMax = request.ingress?.responseBytesMax ?? Number.POSITIVE_INFINITY;
  const bodyBytesMax = responseBytesMax - FRAME_HEADERS_BYTES_MAX;
  return { blockBytesMax: Math.min(requested, pageBytesMax(request), bodyBytesMax) };
}

export function boundedWait<Bounds extends { readonly waitMs: number }>(
  { ingress, principal, components }: RouteRequest,
  bounds: Bounds,
): Bounds {
  const tokenMs = remainingMs(principal, components.clock.nowMs());
  return { ...bounds, waitMs: Math.min(bounds.waitMs, tokenMs, ingress?.waitMsMax ?? tokenMs) };
}
