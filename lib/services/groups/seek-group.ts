/** Moves the cursor of a group, brings dead messages back, and lets members go (SPEC S12, S16). */
import type { DeliveryRow } from '../../core/delivery/delivery-row.ts';
import type { MemberName } from '../../core/delivery/group.ts';
import { ROW_CHANGES_MAX } from '../../core/delivery/group-change.ts';
import { planLeave } from '../../core/delivery/plan-leave.ts';
import { planRedrive, type RedriveSelection } from '../../core/delivery/plan-redrive.ts';
import { shortHash } from '../../core/delivery/short-hash.ts';
import type { Offset } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { Components } from '../components.ts';
import { locateStart, type StartRequest } from '../locate-start.ts';
import { allRows } from './all-rows.ts';
import { keepRowsUp } from './keep-rows-up.ts';
import { type GroupReference, groupNotFound, loadGroup, loadView } from './load-group.ts';
import { noteChange, saveChange } from './save-change.ts';
import { untilSaved } from './settle-claim.ts';

export interface Sought {
  readonly next: Offset;
  readonly gap?: Gap;
  readonly clamped?: true;
}

export async function seekGroup(
  components: Components,
  reference: GroupReference,
  to: Pick<StartRequest, 'position' | 'from'>,
): Promise<Sought> {
  return await untilSaved(components, async () => {
    const { entry, state, stream } = await loadGroup(components, reference);
    const request = { ...to, onGap: 'continue', onFuture: 'clamp' } as const;
    const { offset: target, gap, clamped } = await locateStart(components, stream, request);
    const { first } = stream;
    const outcome = await components.groups.seek(entry, { epoch: state.epoch, target, first });
    if (outcome === 'gone') throw groupNotFound(reference);
    if (outcome !== 'sought') return undefined;
    noteChange(components, reference);
    return { next: target, ...(gap && { gap }), ...(clamped && { clamped }) };
  });
}

/** Half of what one change may write: each row that goes may leave a part of it. */
const ROWS_AT_ONCE = Math.floor(ROW_CHANGES_MAX / 3);

/** How many messages are ready again. Some of them are, when it fails. */
export async function redriveGroup(
  components: Components,
  reference: GroupReference,
  selection: RedriveSelection,
): Promise<{ readonly redriven: number }> {
  const entry = await untilSaved(components, async () => {
    const loaded = await loadGroup(components, reference);
    return (await keepRowsUp(components, loaded)) && loaded.entry;
  });
  const dead = await allRows(components.groups, entry, 'dead');
  let redriven = 0;
  for (let at = 0; at < dead.length; at += ROWS_AT_ONCE) {
    redriven += await redriveSome(components, reference, {
      firsts: new Set(dead.slice(at, at + ROWS_AT_ONCE).map(keyOf)),
      selection,
    });
  }
  return { redriven };
}

async function redriveSome(
  components: Components,
  reference: GroupReference,
  {
    firsts,
    selection,
  }: { readonly firsts: ReadonlySet<number>; readonly selection: RedriveSelection },
): Promise<number> {
  return await untilSaved(components, async () => {
    const loaded = await loadGroup(components, reference);
    const all = await allRows(components.groups, loaded.entry, 'dead');
    const dead = all.filter((row) => firsts.has(keyOf(row)));
    const { epoch } = loaded.state;
    const planned = planRedrive(dead, selection, { epoch, nowMs: components.clock.nowMs() });
    if (planned.rows.length === 0) return 0;
    const state = await saveChange(components, loaded, { rows: planned.rows });
    return state && planned.count;
  });
}

function keyOf({ runs }: DeliveryRow): number {
  return runs[0]?.first ?? 0;
}

/** False when it is no member. */
export async function leaveGroup(
  components: Components,
  reference: GroupReference,
  member: MemberName,
): Promise<boolean> {
  return await untilSaved(components, async () => {
    const { loaded, view } = await loadView(components, reference);
    const change = planLeave(view, shortHash(member));
    if (change === undefined) return false;
    const state = await saveChange(components, loaded, change);
    return state && true;
  });
}
