/** Groups work while they are created, deleted and repositioned, and while retention drops messages. */
import {
  closeLanes,
  extend,
  leave,
  receive,
  receiveSlowly,
  redrive,
  settle,
  settleSlowly,
} from './group.ts';
import { changeGroup, createGroup, deleteGroup, seekGroup, seekSlowly } from './group-owners.ts';
import { maintain, retain, seal, spill, sweep } from './maintain.ts';
import type { Scenario } from './scenario.ts';
import { writeUnnamed as unnamed } from './write-unnamed.ts';

export const GROUP_SCENARIOS: readonly Scenario[] = [
  {
    name: 'grouping',
    streams: 1,
    services: 4,
    pauseMsEnd: 700,
    cast: [
      { work: createGroup, clients: 2, rounds: 3 },
      { work: unnamed, clients: 2, rounds: 4 },
      { work: receive, clients: 4, rounds: 12 },
      { work: receiveSlowly, clients: 1, rounds: 6 },
      { work: settle, clients: 4, rounds: 12 },
      { work: settleSlowly, clients: 1, rounds: 6 },
      { work: extend, clients: 1, rounds: 5 },
      { work: redrive, clients: 2, rounds: 5 },
      { work: changeGroup, clients: 1, rounds: 2 },
      { work: seekGroup, clients: 1, rounds: 3 },
      { work: seekSlowly, clients: 1, rounds: 2 },
      { work: deleteGroup, clients: 1, rounds: 1 },
      { work: sweep, clients: 1, rounds: 1 },
    ],
  },
  {
    name: 'lanes',
    streams: 1,
    services: 4,
    pauseMsEnd: 500,
    settings: () => ({ segment_max_bytes: 80, max_length: 2 }),
    cast: [
      {
        work: (stage) => createGroup(stage, { mode: 'shared', ordering: 'none' }),
        clients: 1,
        rounds: 2,
      },
      { work: unnamed, clients: 3, rounds: 6 },
      { work: receive, clients: 4, rounds: 16 },
      { work: receiveSlowly, clients: 1, rounds: 4 },
      { work: settle, clients: 3, rounds: 20 },
      { work: extend, clients: 1, rounds: 4 },
      { work: redrive, clients: 1, rounds: 12 },
      { work: leave, clients: 1, rounds: 8 },
      { work: closeLanes, clients: 1, rounds: 4 },
      { work: seekGroup, clients: 1, rounds: 6 },
      { work: retain, clients: 1, rounds: 10 },
    ],
  },
  {
    name: 'withholding',
    streams: 1,
    services: 3,
    pauseMsEnd: 700,
    settings: ({ chance }) => ({ segment_max_bytes: 40, max_length: 1 + chance.below(4) }),
    cast: [
      { work: createGroup, clients: 2, rounds: 4 },
      { work: unnamed, clients: 3, rounds: 8 },
      { work: receive, clients: 2, rounds: 8 },
      { work: settle, clients: 2, rounds: 8 },
      { work: seekGroup, clients: 2, rounds: 4 },
      { work: changeGroup, clients: 1, rounds: 2 },
      { work: deleteGroup, clients: 1, rounds: 3 },
      { work: retain, clients: 2, rounds: 8 },
      { work: maintain, clients: 1, rounds: 3 },
      { work: spill, clients: 1, rounds: 4 },
      { work: seal, clients: 1, rounds: 4 },
    ],
  },
];
