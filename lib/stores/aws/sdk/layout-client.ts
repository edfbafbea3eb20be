/** Reads and upgrades a table's layout for `varve upgrade` and deployments. */

import { DynamoDBClient, type DynamoDBClientConfig } from '@aws-sdk/client-dynamodb';
import type { LayoutState } from '../../../core/layout.ts';
import type { Meter } from '../../../ports/meter.ts';
import { ReplacedTable } from '../../../ports/store-error.ts';
import { createSystemClock } from '../../../system/system-clock.ts';
import { createSystemRandom } from '../../../system/system-random.ts';
import { asFields } from '../../../wire/fields.ts';
import {
  loadStanding,
  type PendingTakeOver,
  pendingTakeOver,
  plainTableName,
} from '../restore/table-standing.ts';
import { isMissingTable } from '../shared/table.ts';
import { readLayout, upgradeLayout } from '../shared/table-layout.ts';
import { createAwsCalls } from './aws-call.ts';
import { createAwsMetrics } from './aws-metrics.ts';
import { createDynamoTable } from './dynamo-table.ts';
import { dateOfResponse } from './response-date.ts';

export interface LayoutClient {
  /** Undefined for a table that no build has used. */
  read(): Promise<LayoutState | undefined>;
  upgrade(): Promise<LayoutState>;
  pendingTakeOver(bucket: string): Promise<PendingTakeOver | undefined>;
  close(): void;
}

export function createLayoutClient(
  name: string,
  config: DynamoDBClientConfig,
  meter: Meter,
): LayoutClient {
  const client = new DynamoDBClient({ ...config, maxAttempts: 1 });
  const clock = createSystemClock();
  // The wait is timed by DynamoDB's clock, because a workstation whose clock is slow would shorten it.
  let skewMs = 0;
  client.middlewareStack.add((next) => async (args) => {
    const result = await next(args);
    const dateMs = dateOfResponse(result.response);
    if (Number.isFinite(dateMs)) skewMs = dateMs - clock.nowMs();
    return result;
  });
  const tableClock = { nowMs: () => clock.nowMs() + skewMs };
  const metrics = createAwsMetrics(meter);
  const calls = createAwsCalls({ clock, random: createSystemRandom(), metrics });
  const table = createDynamoTable({ client: () => client, table: name, calls, metrics });
  return {
    read: () => readLayout(table, tableClock),
    upgrade: () => upgradeLayout(table, tableClock),
    pendingTakeOver: async (bucket) =>
      pendingTakeOver(await loadStanding(table), {
        name: plainTableName(name),
        bucket,
        region: await client.config.region(),
      }),
    close: () => client.destroy(),
  };
}

/** Its message names the fix. */
export function isReplacedTable(error: unknown): error is Error {
  return error instanceof ReplacedTable;
}

/** The cause of a failure, with its fix if that is known. */
export function describeFailure(error: unknown): string {
  if (isMissingTable(error)) return 'it does not exist in this account and region';
  const { name, message } = asFields(asFields(error)['cause'] ?? error);
  if (name !== 'AccessDeniedException') return String(message || name);
  return `${message}. Allow dynamodb:GetItem, dynamodb:Query and dynamodb:UpdateItem on it`;
}
