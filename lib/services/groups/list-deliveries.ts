/** Lists a group's in-flight, retried and dead messages in offset order (SPEC S6). */
import { goesAhead } from '../../core/fairness/plan-key-retries.ts';
import {
  attemptOf,
  type DeliveryHistory,
  type DeliveryRow,
  type Failure,
  FRESH,
  partsOfRow,
  runsOfRows,
} from '../../core/groups/delivery-row.ts';
import { isOverLimit, killDelivery } from '../../core/groups/fail-delivery.ts';
import { type Claim, expiriesAfter, isExpired, REVOKED_MS } from '../../core/groups/group-state.ts';
import {
  allViews,
  type GroupView,
  inFlightRuns,
  retainedRuns,
} from '../../core/groups/group-view.ts';
import {
  common,
  countOf,
  endOfRuns,
  fromOffset,
  type OffsetRuns,
  offsetsOf,
  takeLowest,
  without,
} from '../../core/groups/offset-runs.ts';
import type { Offset } from '../../core/log/ids.ts';
import type { Components } from '../components.ts';
import { coldRowsFrom } from './cold-rows.ts';
import { type GroupReference, readView, withLanes } from './load-group.ts';
import type { MessageSearch } from './message-search.ts';

export const DELIVERY_STATUSES = ['ready', 'inflight', 'deferred', 'dead'] as const;
export type DeliveryStatus = (typeof DELIVERY_STATUSES)[number];

export interface Delivery {
  readonly offset: Offset;
  readonly status: DeliveryStatus;
  /** The current or next attempt. For a dead message, the last attempt. */
  readonly attempt: number;
  readonly delays: number;
  /** The earliest redelivery time. For an in-flight message, the lease deadline. */
  readonly dueMs?: number;
  readonly reason: string;
  readonly history: readonly Failure[];
}

export interface DeliveryQuery {
  readonly status?: DeliveryStatus;
  /** The lowest offset to include. */
  readonly from: number;
  readonly limit: number;
  /** Lists only the messages that it finds. */
  readonly search?: MessageSearch | undefined;
}

export interface DeliveryPage {
  readonly items: readonly Delivery[];
  readonly hasMore: boolean;
  /** Set if a search stopped before the page was full: the last offset that it examined. */
  readonly searchedTo?: number;
}

/** The deliveries that one request examines for a key. */
const SEARCHED_MAX = 5_000;

interface Part {
  readonly runs: OffsetRuns;
  readonly delivery: Omit<Delivery, 'offset'>;
}

export async function listDeliveries(
  components: Components,
  reference: GroupReference,
  { status, from, limit, search }: DeliveryQuery,
): Promise<DeliveryPage> {
  const { loaded, view } = await readView(components, reference);
  const isWanted = (one: DeliveryStatus) => status === undefined || status === one;
  const page = { from, limit: (search ? SEARCHED_MAX : limit) + 1 };
  const hasClaims = isWanted('inflight') || isWanted('ready');
  const views = hasClaims ? allViews(await withLanes(components, { loaded, view })) : [];
  const parked = isWanted('ready')
    ? await coldRowsFrom(components, loaded, { ...page, kind: 'parked', inLines: false })
    : [];
  const dead = isWanted('dead')
    ? await coldRowsFrom(components, loaded, { ...page, kind: 'dead' })
    : [];
  const parts = partsOf(view, views, [...parked, ...dead])
    .filter(({ delivery }) => status === undefined || delivery.status === status)
    .map((part) => ({ ...part, runs: fromOffset(retainedRuns(view, part.runs), from) }));
  if (search === undefined) return pageOf(parts, limit);
  const listed = runsOfRows(parts);
  const examined = takeLowest(listed, SEARCHED_MAX);
  const found = await search.among(loaded, examined);
  const result = pageOf(
    parts.map((part) => ({ ...part, runs: common(part.runs, found.runs) })),
    limit,
  );
  const until = Math.min(
    found.until,
    countOf(listed) > SEARCHED_MAX ? endOfRuns(examined) : Number.POSITIVE_INFINITY,
  );
  if (result.hasMore || !Number.isFinite(until)) return result;
  return { ...result, hasMore: true, searchedTo: until - 1 };
}

function pageOf(parts: readonly Part[], limit: number): DeliveryPage {
  const items = lowest(parts, limit + 1);
  return { items: items.slice(0, limit), hasMore: items.length > limit };
}

/** The deliveries of these messages. The view has all lanes, and `cold` their parked and dead rows. */
export function deliveriesAmong(
  view: GroupView,
  cold: readonly DeliveryRow[],
  runs: OffsetRuns,
): readonly Delivery[] {
  const parts = partsOf(view, allViews(view), cold);
  return lowest(
    parts.map((part) => ({ ...part, runs: common(part.runs, runs) })),
    Number.POSITIVE_INFINITY,
  );
}

function partsOf(
  view: GroupView,
  claiming: readonly GroupView[],
  cold: readonly DeliveryRow[],
): readonly Part[] {
  const { dead = [], ready = [] } = Object.groupBy(cold, ({ state }) => state);
  return [
    ...claiming.flatMap((one) => claimedParts({ ...one, rows: unmerged(one.rows) })),
    ...waitingParts({ ...view, rows: unmerged([...view.rows, ...ready]) }),
    ...unmerged(dead).map((row) => deadPart(row, row.runs)),
  ];
}

function unmerged(rows: readonly DeliveryRow[]): readonly DeliveryRow[] {
  return rows.flatMap((row) => {
    const { merged: _, ...shared } = row;
    return partsOfRow(row).map((part) => ({ ...shared, ...part }));
  });
}

function claimedParts({ state, rows, nowMs }: GroupView): readonly Part[] {
  return [...state.claims.values()].flatMap((claim) => {
    const ofRows = claim.ofRows
      ? rows.filter(({ runs }) => common(runs, claim.runs).length > 0)
      : [];
    const retried = ofRows.map((row) => ({
      runs: common(claim.runs, row.runs),
      delivery: claimed(row, claim, nowMs),
    }));
    const fresh = without(claim.runs, runsOfRows(ofRows));
    return [...retried, { runs: fresh, delivery: claimed(FRESH, claim, nowMs) }];
  });
}

/** The messages of an expired claim are ready, although they stay in it until a member takes it over. */
function claimed(past: DeliveryHistory, claim: Claim, nowMs: number): Part['delivery'] {
  const { delays, reason, history } = past;
  const isReady = isExpired(claim, nowMs);
  return {
    status: isReady ? 'ready' : 'inflight',
    attempt: attemptOf(past, isReady ? expiriesAfter(claim) : claim.expiries),
    delays,
    dueMs: claim.deadlineMs <= REVOKED_MS ? nowMs : claim.deadlineMs,
    reason,
    history,
  };
}

function waitingParts(view: GroupView): readonly Part[] {
  const out = inFlightRuns(view);
  return view.rows.map((row) => {
    // A lowered limit applies immediately, before the row is rewritten.
    if (isOverLimit(row, view.settings))
      return deadPart(killDelivery(row, view.nowMs), without(row.runs, out));
    const { delays, reason, history, dueMs, state } = row;
    const delivery = {
      status: state,
      attempt: attemptOf(row, 0),
      delays,
      ...(state === 'ready' && { dueMs: goesAhead(row) ? view.nowMs : dueMs }),
      reason,
      history,
    };
    return { runs: without(row.runs, out), delivery };
  });
}

function deadPart(row: DeliveryHistory, runs: OffsetRuns): Part {
  const { delays, reason, history } = row;
  const attempt = Math.max(attemptOf(row, 0) - 1, 1);
  return { runs, delivery: { status: 'dead', attempt, delays, reason, history } };
}

function lowest(parts: readonly Part[], limit: number): readonly Delivery[] {
  const found: Delivery[] = [];
  for (const { runs, delivery } of parts) {
    let left = limit;
    for (const offset of offsetsOf(runs)) {
      if (left-- === 0) break;
      found.push({ offset, ...delivery });
    }
  }
  return found.sort((a, b) => a.offset - b.offset).slice(0, limit);
}
