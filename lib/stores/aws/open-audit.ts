/** Opens the audit and the repair of one bucket and one table, without sending a request. */

import { describeLayout, needsUpgrade } from '../../core/layout.ts';
import { plural } from '../../core/plural.ts';
import type { Audit } from '../../ports/audit.ts';
import type { StoreDependencies } from '../../ports/store-ports.ts';
import { createAwsContext } from './create-context.ts';
import { createAwsAudit } from './maintenance/audit-store.ts';
import type { AwsLocation } from './open-aws.ts';
import { admitChange, admitReading, adoptBucket, requireOwnBucket } from './restore/admit-audit.ts';
import { repairTable } from './restore/repair-table.ts';
import type { TableSurvey } from './restore/survey-table.ts';
import { plainTableName } from './restore/table-standing.ts';
import {
  adoptName,
  auditStanding,
  deletionWarning,
  servingWarning,
  takeOver,
} from './restore/take-over.ts';
import { undeleteReferenced } from './restore/undelete-referenced.ts';
import { waitForIdle } from './restore/wait-for-idle.ts';
import { REPAIR_RETRIES } from './sdk/aws-call.ts';
import { createAws } from './sdk/create-aws.ts';
import { createUndelete } from './sdk/undelete-objects.ts';
import { readLayout } from './shared/table-layout.ts';

export interface OpenedAudit {
  readonly audit: Audit;
  /** Replaces the tables that the options name, if any, without a repair. This table may be serving. */
  takeOver?(): Promise<readonly string[]>;
  close(): void;
}

export interface AwsAuditOptions {
  /** Tables that no longer serve. */
  readonly replaces?: readonly string[];
  /** A repair waits until it can take over, and fails if it cannot. */
  readonly mustTakeOver?: boolean;
  /** The audit that follows a repair accepts missing objects as lost. */
  readonly skipsDamage?: boolean;
  /** Told of a state that is no finding, but may be a mistake. */
  warn?(text: string): void;
  /** Told what a repair is doing, much more often than a person wants to read. */
  progress?(text: string): void;
}

export function openAwsAudit(
  location: AwsLocation,
  dependencies: StoreDependencies,
  {
    replaces = [],
    mustTakeOver = false,
    skipsDamage = false,
    warn = () => {},
    progress = () => {},
  }: AwsAuditOptions = {},
): OpenedAudit {
  const { clock } = dependencies;
  const { table, tableNamed, tableTimeMs, objects, s3, close } = createAws({
    ...location,
    ...dependencies,
    retries: REPAIR_RETRIES,
  });
  // Unguarded, because an audit takes a table of any layout, and must not mark a new one.
  const context = createAwsContext({ table, objects, ...dependencies });
  const name = plainTableName(location.table);
  const own = {
    name,
    bucket: location.bucket,
    table,
    region: location.region,
    tableNamed,
    objects,
    random: dependencies.random,
    nowMs: () => tableTimeMs() || clock.nowMs(),
  };
  const audit: Audit = {
    async *repair(undeleteSinceMs) {
      const warning = await servingWarning(own);
      if (warning) warn(warning);
      const isDrill = !mustTakeOver && replaces.length === 0;
      const request = { replaces, isRepair: true, isDrill, isRequired: mustTakeOver };
      if (mustTakeOver) await waitForIdle({ ...own, clock, progress }, request);
      await admitChange(own, request, skipsDamage);
      // First, so that the original deletes nothing while its objects come back.
      const taken = await takeOver(own, request);
      yield* taken.reports;
      if (undeleteSinceMs !== undefined && !taken.isOwner)
        await requireOwnBucket(own, '--restore-point');
      async function* prepare(survey: TableSurvey): AsyncGenerator<string> {
        yield* await adoptBucket(own);
        await adoptName(own, taken);
        if (undeleteSinceMs === undefined) return;
        const undelete = createUndelete(s3, undeleteSinceMs);
        const count = await undeleteReferenced({ table, undelete, progress }, survey);
        yield `removed ${plural(count, 'delete marker')} from the bucket`;
      }
      yield* repairTable(context, { prepare, progress });
      yield 'recorded the restore, so that new messages and claims get new ids';
      const state = await readLayout(table, clock);
      if (needsUpgrade(state)) yield describeLayout(location, state);
    },
    async run(watcher, signal, stream) {
      const finding = await auditStanding(own);
      // Its other findings would mislead, and accepting them would change the bucket of the table that serves.
      if (finding) return watcher.found(finding);
      const mismatch = await admitReading(own, watcher.skipped !== undefined);
      if (mismatch) warn(mismatch);
      if (watcher.skipped) await requireOwnBucket(own, '--skip-damaged');
      const warning = await deletionWarning(own);
      if (warning) warn(warning);
      await readLayout(table, clock);
      await createAwsAudit(context).run(watcher, signal, stream);
    },
  };
  async function takeOverOnly(): Promise<readonly string[]> {
    if (replaces.length === 0) return [];
    const request = { replaces, isRepair: false, isDrill: false, isRequired: false };
    await admitChange(own, request, skipsDamage);
    const taken = await takeOver(own, request);
    const moves = await adoptBucket(own);
    await adoptName(own, taken);
    return [...taken.reports, ...moves];
  }
  return { audit, takeOver: takeOverOnly, close };
}
