/** Each mutation breaks a condition or an ordering of the storage protocol. The simulation must detect all of them. */

import { BULK_MUTATIONS } from './bulk-mutations.ts';
import { COLLECTION_MUTATIONS } from './collection-mutations.ts';
import { COMMIT_MUTATIONS } from './commit-mutations.ts';
import { CONSUMER_MUTATIONS } from './consumer-mutations.ts';
import { CRASH_MUTATIONS } from './crash-mutations.ts';
import { DELAY_MUTATIONS } from './delay-mutations.ts';
import { DERIVED_MUTATIONS } from './derived-mutations.ts';
import { DOWNTIME_MUTATIONS } from './downtime-mutations.ts';
import { DRAFT_MUTATIONS } from './draft-mutations.ts';
import { DROP_MUTATIONS } from './drop-mutations.ts';
import { ELECTION_MUTATIONS } from './election-mutations.ts';
import { EXPIRY_MUTATIONS } from './expiry-mutations.ts';
import { EXPRESS_MUTATIONS } from './express-mutations.ts';
import { FAILURE_MUTATIONS } from './failure-mutations.ts';
import { FAIR_MUTATIONS } from './fair-mutations.ts';
import { FAN_OUT_MUTATIONS } from './fan-out-mutations.ts';
import { GENERATION_MUTATIONS } from './generation-mutations.ts';
import { GROUP_MUTATIONS } from './group-mutations.ts';
import { GROWTH_MUTATIONS } from './growth-mutations.ts';
import { INCARNATION_MUTATIONS } from './incarnation-mutations.ts';
import { JOURNAL_MUTATIONS } from './journal-mutations.ts';
import { KEEPING_MUTATIONS } from './keeping-mutations.ts';
import { KEPT_MUTATIONS } from './kept-mutations.ts';
import { KEY_INDEX_MUTATIONS } from './key-index-mutations.ts';
import { MISSING_MUTATIONS } from './missing-mutations.ts';
import { MQTT_MUTATIONS } from './mqtt-mutations.ts';
import type { Mutation } from './mutation.ts';
import { ORDER_MUTATIONS } from './order-mutations.ts';
import { PACKING_MUTATIONS } from './packing-mutations.ts';
import { PARTITION_CHANGE_MUTATIONS } from './partition-change-mutations.ts';
import { PARTITION_MUTATIONS } from './partition-mutations.ts';
import { PUBLISHER_MUTATIONS } from './publisher-mutations.ts';
import { PUSH_MUTATIONS } from './push-mutations.ts';
import { QUEUE_MUTATIONS } from './queue-mutations.ts';
import { RECOVERY_MUTATIONS } from './recovery-mutations.ts';
import { REPLAY_MUTATIONS } from './replay-mutations.ts';
import { RESTORE_MUTATIONS } from './restore-mutations.ts';
import { RETRY_MUTATIONS } from './retry-mutations.ts';
import { RETURN_MUTATIONS } from './return-mutations.ts';
import { ROUTING_MUTATIONS } from './routing-mutations.ts';
import { ROW_MUTATIONS } from './row-mutations.ts';
import { SCHEDULE_MUTATIONS } from './schedule-mutations.ts';
import { SEGMENT_MUTATIONS } from './segment-mutations.ts';
import { TENANT_MUTATIONS } from './tenant-mutations.ts';
import { THROTTLING_MUTATIONS } from './throttling-mutations.ts';
import { UPGRADE_MUTATIONS } from './upgrade-mutations.ts';
import { VISIBILITY_MUTATIONS } from './visibility-mutations.ts';
import { WORK_MUTATIONS } from './work-mutations.ts';

export const MUTATIONS: readonly Mutation[] = [
  ...RECOVERY_MUTATIONS,
  ...COMMIT_MUTATIONS,
  ...SEGMENT_MUTATIONS,
  ...PACKING_MUTATIONS,
  ...COLLECTION_MUTATIONS,
  ...DERIVED_MUTATIONS,
  ...THROTTLING_MUTATIONS,
  ...REPLAY_MUTATIONS,
  ...DRAFT_MUTATIONS,
  ...KEY_INDEX_MUTATIONS,
  ...EXPIRY_MUTATIONS,
  ...DOWNTIME_MUTATIONS,
  ...PARTITION_CHANGE_MUTATIONS,
  ...RESTORE_MUTATIONS,
  ...EXPRESS_MUTATIONS,
  ...WORK_MUTATIONS,
  ...KEEPING_MUTATIONS,
  ...PUBLISHER_MUTATIONS,
  ...INCARNATION_MUTATIONS,
  ...GENERATION_MUTATIONS,
  ...JOURNAL_MUTATIONS,
  ...CONSUMER_MUTATIONS,
  ...ROUTING_MUTATIONS,
  ...DELAY_MUTATIONS,
  ...BULK_MUTATIONS,
  ...SCHEDULE_MUTATIONS,
  ...FAN_OUT_MUTATIONS,
  ...RETURN_MUTATIONS,
  ...KEPT_MUTATIONS,
  ...RETRY_MUTATIONS,
  ...FAILURE_MUTATIONS,
  ...GROUP_MUTATIONS,
  ...ROW_MUTATIONS,
  ...QUEUE_MUTATIONS,
  ...FAIR_MUTATIONS,
  ...TENANT_MUTATIONS,
  ...CRASH_MUTATIONS,
  ...PUSH_MUTATIONS,
  ...GROWTH_MUTATIONS,
  ...MQTT_MUTATIONS,
  ...ELECTION_MUTATIONS,
  ...ORDER_MUTATIONS,
  ...DROP_MUTATIONS,
  ...MISSING_MUTATIONS,
  ...PARTITION_MUTATIONS,
  ...VISIBILITY_MUTATIONS,
  ...UPGRADE_MUTATIONS,
];
