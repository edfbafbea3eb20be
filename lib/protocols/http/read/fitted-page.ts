/**
 * Shortens a page to fit a buffered response and adjusts `next` (SPEC LR4). A single oversized message falls
 * back to base64, because an escaped control character takes six bytes.
 */
import { offset } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { lastSlices, takeSlices } from '../../../services/read/page-slices.ts';
import type { MessagePage } from '../../../services/read/read-messages.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import type { PageResponseOptions } from './page-response.ts';
import { pageResponseBytes } from './page-response.ts';

interface FittedPage {
  readonly page: MessagePage;
  readonly options: PageResponseOptions;
}

export function fitPage(
  page: MessagePage,
  options: PageResponseOptions,
  bytesMax: number | undefined,
): FittedPage {
  if (bytesMax === undefined || page.blocks !== undefined) return { page, options };

  let fitted = page;
  for (;;) {
    const bytes = pageResponseBytes(fitted, options);
    if (bytes <= bytesMax) return { page: fitted, options };
    const count = countOf(fitted);
    if (count <= 1) return fitOne(fitted, options, bytesMax);
    // The estimate uses the average size, so it may take several rounds.
    fitted = (page.isBackward ? cutStart : cutPage)(
      fitted,
      Math.max(Math.floor(count * (bytesMax / bytes)), 1),
    );
  }
}

function fitOne(page: MessagePage, options: PageResponseOptions, bytesMax: number): FittedPage {
  const asBase64 = { ...options, base64: true };
  if (pageResponseBytes(page, asBase64) <= bytesMax) return { page, options: asBase64 };
  throw new LogError(
    `the message at offset ${page.chunks[0]?.base} exceeds the gateway response limit in this format; use as=binary`,
    { code: 'not_acceptable', details: { field: 'as' } },
  );
}

function countOf({ chunks }: MessagePage): number {
  return chunks.reduce((sum, chunk) => sum + chunk.count, 0);
}

/** Counts messages, not offsets: the chunks of a filtered page are not contiguous. */
function cutPage(page: MessagePage, limit: number): MessagePage {
  const chunks: StoredChunk[] = [];
  let left = limit;
  for (const chunk of page.chunks) {
    if (left === 0) break;
    const taken = firstMessages(chunk, left);
    chunks.push(taken);
    left -= taken.count;
  }
  const last = chunks.at(-1);
  const next = last === undefined ? page.next : offset(last.base + last.count);
  return { ...page, chunks, next, upToDate: false, ended: 'bytes' };
}

function cutStart(page: MessagePage, limit: number): MessagePage {
  const { chunks } = lastSlices(page.chunks, { limit, bytesMax: Number.POSITIVE_INFINITY });
  const start = chunks[0]?.base ?? page.next;
  const { gap: _, ...rest } = page;
  return { ...rest, chunks, previous: start, resolved: { ...page.resolved, offset: start } };
}

function firstMessages(chunk: StoredChunk, limit: number): StoredChunk {
  const bytesMax = Number.POSITIVE_INFINITY;
  const end = offset(chunk.base + chunk.count);
  const bounds = { from: chunk.base, end, limit, bytesMax, firstBytesMax: bytesMax };
  return takeSlices([chunk], bounds).chunks[0] ?? chunk;
}
