/** The list of all scenarios. */

import { CRASH_SCENARIOS } from '../delivery/crash-scenarios.ts';
import { DELIVERY_SCENARIOS } from '../delivery/delivery-scenarios.ts';
import { FAIR_SCENARIOS } from '../delivery/fair-scenarios.ts';
import { FAN_OUT_SCENARIO } from '../delivery/fan-out-scenario.ts';
import { FORWARDING_SCENARIOS } from '../delivery/forwarding-scenarios.ts';
import { HOLD_SCENARIOS } from '../delivery/hold-scenarios.ts';
import { KEPT_SCENARIOS } from '../delivery/kept-scenarios.ts';
import { LONE_MESSAGE_SCENARIO } from '../delivery/lone-message-scenario.ts';
import {
  LOST_BYTES_SCENARIO,
  LOST_HELD_BYTES_SCENARIO,
  LOST_LAST_SCENARIO,
} from '../delivery/lost-bytes-scenario.ts';
import { MISSING_BODIES_SCENARIO } from '../delivery/missing-bodies-scenario.ts';
import { MISSING_SCENARIOS } from '../delivery/missing-scenarios.ts';
import { PARTITION_CRASH_SCENARIO } from '../delivery/partition-crash-scenario.ts';
import { POSTPONING_SCENARIO } from '../delivery/postponing-scenario.ts';
import { RATE_SCENARIOS } from '../delivery/rate-scenarios.ts';
import { REDRIVE_SCENARIO } from '../delivery/redrive-scenario.ts';
import { RESTORE_SCENARIO } from '../delivery/restore-scenario.ts';
import { RETRY_SCENARIOS } from '../delivery/retry-scenario.ts';
import { RETURN_SCENARIOS } from '../delivery/return-scenario.ts';
import { TENANT_SCENARIOS } from '../delivery/tenant-scenarios.ts';
import { STORM } from '../faults.ts';
import { MQTT_SCENARIOS } from '../mqtt/mqtt-scenarios.ts';
import { GROWTH_SCENARIOS } from '../push/growth-scenarios.ts';
import { PUSHED_OUTAGE_SCENARIO } from '../push/outage-scenario.ts';
import { PUSH_SCENARIOS } from '../push/push-scenarios.ts';
import { PUSHED_TENANTS_SCENARIO } from '../push/tenant-scenarios.ts';
import { BUCKET_SCENARIO } from './bucket-scenario.ts';
import { BULK_SCENARIOS } from './bulk-scenarios.ts';
import {
  changeLimits,
  changeSettings,
  createStream,
  deleteStream,
  setToken,
  trim,
} from './change-streams.ts';
import { CLAIM_SCENARIO } from './claim-scenario.ts';
import { COLLECTION_RACES } from './collection-races.ts';
import { COLLECTION_SCENARIO } from './collection-scenario.ts';
import { acknowledge, changeConsumerLimit } from './consume.ts';
import { CONSUMER_SCENARIOS } from './consumer-scenarios.ts';
import { DELAY_SCENARIOS } from './delay-scenarios.ts';
import { DERIVED_SCENARIO } from './derived-scenario.ts';
import { DOWNTIME_SCENARIO } from './downtime-scenario.ts';
import { DRAFT_SCENARIOS } from './draft-scenarios.ts';
import { ELECTION_SCENARIO } from './election-scenario.ts';
import { EXPIRY_SCENARIOS } from './expiry-scenario.ts';
import { EXPRESS_SCENARIOS } from './express-scenarios.ts';
import { GROUP_SCENARIOS } from './group-scenarios.ts';
import { KEY_INDEX_SCENARIOS } from './key-index-scenarios.ts';
import {
  collect,
  evict,
  maintain,
  pack,
  packAnyway,
  remove,
  removeIndex,
  retain,
  seal,
  spill,
  sweep,
} from './maintain.ts';
import { LATE_SCHEDULE_SCENARIO, OVERLAP_SCENARIO } from './overlap-scenario.ts';
import { PARTITION_CHANGE_SCENARIO } from './partition-change-scenario.ts';
import { PARTITION_SCENARIOS } from './partition-scenarios.ts';
import { RACE_SCENARIOS } from './race-scenarios.ts';
import { readPages } from './read-pages.ts';
import { REPLACEMENT_SCENARIO } from './replacement-scenario.ts';
import { REPLAY_SCENARIO } from './replay-scenario.ts';
import { ROUTING_SCENARIOS } from './routing-scenarios.ts';
import { named, type Scenario } from './scenario.ts';
import { SCHEDULE_SCENARIO } from './schedule-scenario.ts';
import { SEGMENT_SCENARIOS } from './segment-scenarios.ts';
import { THROTTLING_SCENARIO } from './throttling-scenario.ts';
import { beginUpgrade } from './upgrade-scenario.ts';
import { VALUE_SCENARIOS } from './value-scenarios.ts';
import { VISIBILITY_SCENARIOS } from './visibility-scenarios.ts';
import { WAKE_SCENARIO } from './wake-scenario.ts';
import { writeRivals } from './write-rivals.ts';
import { writeUnnamed as unnamed } from './write-unnamed.ts';

export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'publishing',
    streams: 1,
    cast: [
      { work: unnamed, clients: 3, rounds: 5 },
      { work: named(1), clients: 1, rounds: 1 },
      { work: spill, clients: 2, rounds: 4 },
      { work: seal, clients: 1, rounds: 3 },
      { work: trim, clients: 1, rounds: 3 },
      { work: remove, clients: 1, rounds: 4 },
      { work: collect, clients: 1, rounds: 3 },
      { work: setToken, clients: 1, rounds: 2 },
    ],
  },
  {
    name: 'recovery',
    streams: 1,
    // While one service recovers a commit's outcome, the others move its ref.
    services: 5,
    faults: { ...STORM, unavailable: 1, lostRequest: 1, lostAnswer: 8, late: 8, stall: 4 },
    pauseMsEnd: 300,
    cast: [
      { work: unnamed, clients: 2, rounds: 8 },
      { work: spill, clients: 1, rounds: 20 },
      { work: seal, clients: 1, rounds: 20 },
      { work: trim, clients: 1, rounds: 20 },
      { work: remove, clients: 1, rounds: 20 },
    ],
  },
  {
    name: 'fencing',
    streams: 1,
    services: 4,
    faults: { ...STORM, late: 12, lateTwin: 10, stall: 3 },
    pauseMsEnd: 500,
    cast: [
      { work: named(1), clients: 4, rounds: 1 },
      { work: unnamed, clients: 1, rounds: 4 },
      { work: setToken, clients: 2, rounds: 15 },
      { work: writeRivals, clients: 2, rounds: 2 },
    ],
  },
  {
    name: 'sealing',
    streams: 1,
    cast: [
      { work: unnamed, clients: 2, rounds: 6 },
      { work: spill, clients: 3, rounds: 5 },
      { work: seal, clients: 2, rounds: 5 },
      { work: trim, clients: 1, rounds: 2 },
      { work: remove, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'retention',
    streams: 1,
    cast: [
      { work: unnamed, clients: 2, rounds: 5 },
      { work: spill, clients: 1, rounds: 5 },
      { work: seal, clients: 1, rounds: 4 },
      { work: trim, clients: 2, rounds: 4 },
      { work: remove, clients: 2, rounds: 4 },
      { work: collect, clients: 2, rounds: 3 },
      { work: maintain, clients: 1, rounds: 2 },
      { work: readPages, clients: 3, rounds: 3 },
    ],
  },
  {
    name: 'reading',
    streams: 1,
    // While one service reads, the others drop and collect its segment.
    services: 5,
    faults: { ...STORM, unavailable: 1, lostRequest: 1, lostAnswer: 1, late: 1, stall: 5 },
    pauseMsEnd: 300,
    cast: [
      { work: unnamed, clients: 2, rounds: 8 },
      { work: spill, clients: 1, rounds: 15 },
      { work: seal, clients: 1, rounds: 15 },
      { work: trim, clients: 1, rounds: 15 },
      { work: remove, clients: 1, rounds: 15 },
      { work: collect, clients: 1, rounds: 15 },
      { work: readPages, clients: 4, rounds: 6 },
    ],
  },
  {
    name: 'publishers',
    streams: 1,
    cast: [
      { work: named(1), clients: 3, rounds: 1 },
      { work: named(3), clients: 2, rounds: 1 },
      { work: evict, clients: 2, rounds: 5 },
      { work: spill, clients: 1, rounds: 2 },
      { work: setToken, clients: 1, rounds: 2 },
    ],
  },
  {
    name: 'evicting',
    streams: 1,
    services: 5,
    faults: { ...STORM, late: 5, stall: 4 },
    pauseMsEnd: 300,
    cast: [
      { work: named(3), clients: 3, rounds: 1 },
      { work: evict, clients: 2, rounds: 12 },
    ],
  },
  {
    name: 'incarnations',
    streams: 1,
    cast: [
      { work: unnamed, clients: 2, rounds: 6 },
      { work: named(1), clients: 1, rounds: 2 },
      { work: deleteStream, clients: 2, rounds: 3 },
      { work: createStream, clients: 2, rounds: 3 },
      { work: changeSettings, clients: 2, rounds: 4 },
      { work: spill, clients: 1, rounds: 4 },
      { work: sweep, clients: 1, rounds: 3 },
      { work: readPages, clients: 1, rounds: 3 },
    ],
  },
  {
    // Requests undo each other while many of their writes, and of their cancellations, are late.
    name: 'undoing',
    streams: 1,
    services: 3,
    faults: { ...STORM, late: 25, lostAnswer: 8, lateTwin: 5 },
    cast: [
      { work: unnamed, clients: 2, rounds: 10 },
      { work: setToken, clients: 2, rounds: 8 },
      { work: trim, clients: 1, rounds: 4 },
      { work: (stage) => trim(stage, 100), clients: 1, rounds: 8 },
      { work: changeSettings, clients: 1, rounds: 4 },
      { work: deleteStream, clients: 1, rounds: 4 },
      { work: createStream, clients: 2, rounds: 4 },
      { work: maintain, clients: 1, rounds: 3 },
    ],
  },
  ...SEGMENT_SCENARIOS,
  COLLECTION_SCENARIO,
  COLLECTION_RACES,
  REPLAY_SCENARIO,
  DERIVED_SCENARIO,
  THROTTLING_SCENARIO,
  ...DRAFT_SCENARIOS,
  ...KEY_INDEX_SCENARIOS,
  ...EXPIRY_SCENARIOS,
  DOWNTIME_SCENARIO,
  PARTITION_CHANGE_SCENARIO,
  RESTORE_SCENARIO,
  ...EXPRESS_SCENARIOS,
  ...CONSUMER_SCENARIOS,
  ...ROUTING_SCENARIOS,
  ...VALUE_SCENARIOS,
  ...DELAY_SCENARIOS,
  ...BULK_SCENARIOS,
  WAKE_SCENARIO,
  OVERLAP_SCENARIO,
  LATE_SCHEDULE_SCENARIO,
  SCHEDULE_SCENARIO,
  FAN_OUT_SCENARIO,
  POSTPONING_SCENARIO,
  LONE_MESSAGE_SCENARIO,
  LOST_BYTES_SCENARIO,
  LOST_HELD_BYTES_SCENARIO,
  ...MISSING_SCENARIOS,
  MISSING_BODIES_SCENARIO,
  LOST_LAST_SCENARIO,
  ...RETURN_SCENARIOS,
  REDRIVE_SCENARIO,
  ...RETRY_SCENARIOS,
  ...GROUP_SCENARIOS,
  ...PARTITION_SCENARIOS,
  ...VISIBILITY_SCENARIOS,
  ...RACE_SCENARIOS,
  ...DELIVERY_SCENARIOS,
  ...FORWARDING_SCENARIOS,
  ...KEPT_SCENARIOS,
  ...CRASH_SCENARIOS,
  PARTITION_CRASH_SCENARIO,
  ...HOLD_SCENARIOS,
  ...FAIR_SCENARIOS,
  ...RATE_SCENARIOS,
  ...TENANT_SCENARIOS,
  ...PUSH_SCENARIOS,
  ...GROWTH_SCENARIOS,
  PUSHED_TENANTS_SCENARIO,
  PUSHED_OUTAGE_SCENARIO,
  ...MQTT_SCENARIOS,
  ELECTION_SCENARIO,
  { name: 'upgrading', begin: beginUpgrade, cast: [], finish: async () => {} },
  REPLACEMENT_SCENARIO,
  CLAIM_SCENARIO,
  BUCKET_SCENARIO,
  {
    name: 'everything',
    streams: 2,
    endsEarly: 20,
    cast: [
      { work: unnamed, clients: 3, rounds: 5 },
      { work: named(1), clients: 2, rounds: 2 },
      { work: named(3), clients: 1, rounds: 2 },
      { work: readPages, clients: 2, rounds: 3 },
      { work: spill, clients: 1, rounds: 3 },
      { work: seal, clients: 1, rounds: 3 },
      { work: evict, clients: 1, rounds: 3 },
      { work: trim, clients: 1, rounds: 3 },
      { work: remove, clients: 1, rounds: 3 },
      { work: collect, clients: 1, rounds: 3 },
      { work: pack, clients: 1, rounds: 3 },
      { work: packAnyway, clients: 1, rounds: 3 },
      { work: removeIndex, clients: 1, rounds: 3 },
      { work: retain, clients: 1, rounds: 2 },
      { work: changeSettings, clients: 1, rounds: 2 },
      { work: changeLimits, clients: 1, rounds: 2 },
      { work: setToken, clients: 1, rounds: 2 },
      { work: deleteStream, clients: 1, rounds: 2 },
      { work: createStream, clients: 1, rounds: 2 },
      { work: sweep, clients: 1, rounds: 2 },
      { work: maintain, clients: 1, rounds: 3 },
      { work: acknowledge, clients: 1, rounds: 3 },
      { work: changeConsumerLimit, clients: 1, rounds: 1 },
    ],
  },
];
