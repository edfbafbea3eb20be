/** Plans a direct read: presigned URLs of the objects that the reader then fetches and decodes (SPEC LR7). */

import type { Principal } from '../../core/access/permission.ts';
import { remainingMs } from '../../core/access/permission.ts';
import { TOKEN_EXPIRED } from '../../core/access/token-claims.ts';
import type { Offset } from '../../core/log/ids.ts';
import { offset } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { DirectObject } from '../../ports/direct-reads.ts';
import { unauthenticated } from '../access/authorize.ts';
import type { Components } from '../components.ts';
import { LogError } from '../shared/log-error.ts';
import { loadStream } from '../streams/load-stream.ts';
import type { LocatedStart } from './locate-start.ts';
import type { OffsetRequest } from './resolve-offset.ts';
import { startReader } from './start-reader.ts';

/** Less than the hour for which the objects of dropped messages are kept. */
export const URL_SECONDS = 900;
/** URLs cannot be revoked, so they expire sooner for a token, and never after it (SPEC A8). */
const TOKEN_URL_SECONDS = 300;

export interface ReadPlan {
  readonly streamId: string;
  readonly resolved: LocatedStart['resolved'];
  readonly gap?: Gap;
  readonly clamped?: true;
  readonly timeOutside?: LocatedStart['timeOutside'];
  readonly isCommitIgnored?: LocatedStart['isCommitIgnored'];
  readonly rollback?: LocatedStart['rollback'];
  readonly first: Offset;
  readonly tail: Offset;
  /** The start of the next plan. */
  readonly next: Offset;
  readonly objects: readonly DirectObject[];
  readonly expiresMs: number;
}

export async function planRead(
  components: Components,
  request: OffsetRequest & { readonly bytesMax: number; readonly principal: Principal },
): Promise<ReadPlan> {
  const { directReads, clock } = components;
  if (directReads === undefined) throw notSupported();

  const loaded = await loadStream(components, request.stream, request.ifStreamId);
  const { state, start } = await startReader(components, loaded, request);
  const { streamId, first, next: tail } = state;
  const seconds = urlSeconds(request.principal, clock.nowMs());
  const expiresMs = clock.nowMs() + seconds * 1_000;
  const range = { streamId, from: start.offset, end: tail, bytesMax: request.bytesMax };
  const objects = start.offset < tail ? await directReads.plan(range, seconds) : [];
  const next = objects.at(-1)?.end ?? start.offset;
  return {
    streamId,
    resolved: start.resolved,
    ...(start.gap && { gap: start.gap }),
    ...(start.clamped && { clamped: true }),
    timeOutside: start.timeOutside,
    isCommitIgnored: start.isCommitIgnored,
    rollback: start.rollback,
    first,
    // The last object can include messages that arrived during the request.
    tail: offset(Math.max(next, tail)),
    next,
    objects,
    expiresMs,
  };
}

function notSupported(): LogError {
  return new LogError(
    'this store does not support direct reads with presigned URLs; read from /messages instead',
    {
      code: 'not_supported',
    },
  );
}

function urlSeconds(principal: Principal, nowMs: number): number {
  if (principal.kind !== 'token') return URL_SECONDS;
  const seconds = Math.floor(remainingMs(principal, nowMs) / 1_000);
  if (seconds === 0) throw unauthenticated(TOKEN_EXPIRED);
  return Math.min(seconds, TOKEN_URL_SECONDS);
}
