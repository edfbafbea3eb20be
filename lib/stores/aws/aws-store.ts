/**
 * The store on S3 and DynamoDB. Its only local state is caches, so any number of processes can
 * share it.
 */

import type { DirectReads } from '../../ports/direct-reads.ts';
import type { Maintenance } from '../../ports/maintenance.ts';
import type { StorePorts } from '../../ports/store-ports.ts';
import { createAwsConsumers } from './consumers/aws-consumers.ts';
import { type AwsStoreOptions, createAwsContext } from './create-context.ts';
import { createAwsTimers } from './delayed/aws-timers.ts';
import { WakeFlags } from './delayed/wake-deliverer.ts';
import { createAwsExchanges } from './exchanges/aws-exchanges.ts';
import { createAwsGroups } from './groups/aws-groups.ts';
import { createAwsMaintenance } from './maintenance/aws-maintenance.ts';
import { createAwsPolicies } from './policies/aws-policies.ts';
import { createAwsPush } from './push/aws-push.ts';
import { createDirectReads } from './read/plan-direct-reads.ts';
import type { StreamVersions } from './read/polling-waker.ts';
import { createAwsSchedules } from './schedules/aws-schedules.ts';
import { createAwsSmallItems } from './small-items/aws-small-items.ts';
import { createAwsCatalog } from './streams/aws-catalog.ts';
import { createAwsLog } from './streams/aws-log.ts';
import { createAwsSuperStreams } from './super-streams/aws-super-streams.ts';

export interface AwsStore extends StorePorts {
  readonly wakeFlags: WakeFlags;
  readonly maintenance: Maintenance;
  readonly directReads: DirectReads;
  /** Polled by the waker. */
  readonly versions: StreamVersions;
}

export function createAwsStore(options: AwsStoreOptions): AwsStore {
  const context = createAwsContext(options);
  const { streams } = context;
  const wakeFlags = new WakeFlags(context);
  return {
    log: createAwsLog(context),
    catalog: createAwsCatalog(context, options.copyId),
    consumers: createAwsConsumers(context),
    exchanges: createAwsExchanges(context),
    superStreams: createAwsSuperStreams(context),
    groups: createAwsGroups(context),
    push: createAwsPush(context),
    policies: createAwsPolicies(context),
    smallItems: createAwsSmallItems(context),
    layout: context.layout,
    uptime: context.uptime,
    timers: createAwsTimers(context, wakeFlags),
    schedules: createAwsSchedules(context),
    wakeFlags,
    maintenance: createAwsMaintenance(context),
    directReads: createDirectReads(context),
    versions: {
      cached: (streamId) => streams.cachedVersion(streamId),
      current: (streamId) => streams.currentVersion(streamId),
    },
  };
}
