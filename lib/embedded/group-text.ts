/** State and rows of a group as the JSON that their tables keep. */
import type { DeliveryRow, RowState } from '../core/delivery/delivery-row.ts';
import type { Claim, GroupState } from '../core/delivery/group-state.ts';
import { type OffsetRuns, runOf, unionOf } from '../core/delivery/offset-runs.ts';
import { offset } from '../core/log/ids.ts';

/** [first, count] of each. */
type RunsText = readonly (readonly [number, number])[];

interface StateText extends Omit<GroupState, 'claims' | 'settled' | 'rowsVersion'> {
  /** Not counted by earlier versions. */
  readonly rowsVersion?: number;
  readonly claims: readonly (Omit<Claim, 'runs'> & { readonly runs: RunsText })[];
  readonly settled: readonly (readonly [number, string])[];
}

export function encodeState(state: GroupState): string {
  const claims = [...state.claims.values()].map((claim) => ({
    ...claim,
    runs: encodeRuns(claim.runs),
  }));
  return JSON.stringify({ ...state, claims, settled: [...state.settled] } satisfies StateText);
}

export function decodeState(text: string): GroupState {
  const { claims, settled, rowsVersion = 0, ...rest }: StateText = JSON.parse(text);
  return {
    ...rest,
    rowsVersion,
    claims: new Map(claims.map((claim) => [claim.n, { ...claim, runs: decodeRuns(claim.runs) }])),
    settled: new Map(settled),
  };
}

export function encodeRow({ runs, ...rest }: DeliveryRow): string {
  return JSON.stringify({ ...rest, runs: encodeRuns(runs) });
}

export function decodeRow(text: string): DeliveryRow {
  const { runs, ...rest }: Omit<DeliveryRow, 'runs'> & { readonly runs: RunsText } =
    JSON.parse(text);
  return { ...rest, state: rest.state satisfies RowState, runs: decodeRuns(runs) };
}

function encodeRuns(runs: OffsetRuns): RunsText {
  return runs.map(({ first, count }) => [first, count] as const);
}

/** Whatever the text holds, they are runs as the others take them for granted. */
function decodeRuns(runs: RunsText): OffsetRuns {
  return unionOf(...runs.map(([first, count]) => runOf(offset(first), first + count)));
}
