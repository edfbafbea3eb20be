/** The lines of fair delivery, after each step (SPEC K3, K6, PROTOCOL R34). */
import { keyHash } from '../../../lib/core/fairness/lines.ts';
import { committedOf } from '../../../lib/core/groups/group-state.ts';
import { offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import { demand } from '../oracle/violation.ts';
import type { Ledger } from './ledger.ts';
import type { Places } from './places.ts';

export function checkLines({ source: { log, items }, keyLimit }: Ledger, places: Places): void {
  const { root } = items;
  const lines = root.turns?.lines ?? [];
  const hashOf = (at: number) => keyHash(log.messages[at].key);
  const parked = [...places].filter(([, { row }]) => row?.line !== undefined);
  for (const [at, { row }] of parked) {
    const line = lines.find(({ hash }) => hash === row.line);
    demand(line?.parked?.from <= at, 'ROW_WITHOUT_LINE', () => `offset ${at}`);
    demand(hashOf(at) === row.line, 'WRONG_KEY', () => `parked offset ${at}`);
    demand(committedOf(root, 0) <= at, 'COMMITTED_PAST_LINE', () => `offset ${at}`);
  }
  demand(
    root.totals.inLines === parked.length,
    'WRONG_LINE_COUNT',
    () => `${root.totals.inLines} in all, not ${parked.length}`,
  );
  for (const line of lines) {
    const count = parked.filter(([, { row }]) => row.line === line.hash).length;
    demand(
      (line.parked?.count ?? 0) === count,
      'WRONG_LINE_COUNT',
      () => `${line.parked?.count}, not ${count}`,
    );
    for (const at of offsetsOf(line.runs))
      demand(hashOf(at) === line.hash || !log.isStored(at), 'WRONG_KEY', () => `offset ${at}`);
  }
  const leased = [...places].flatMap(([at, { kind }]) =>
    kind === 'leased' && log.messages[at].key && log.isStored(at) ? at : [],
  );
  for (const offsets of Map.groupBy(leased, hashOf).values())
    demand(offsets.length <= keyLimit, 'OVER_KEY_LIMIT', () => `${offsets}`);
}
