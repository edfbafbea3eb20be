/** Super streams are created and deleted, concurrently with streams that have their partitions' names. */
import { createStream, deleteStream } from './change-streams.ts';
import {
  createSlowly,
  createSuperStream,
  deleteSlowly,
  deleteSuperStream,
  lookAtSuperStream,
} from './divide.ts';
import { maintain, sweep } from './maintain.ts';
import type { Scenario } from './scenario.ts';
import { writeUnnamed as unnamed } from './write-unnamed.ts';

export const PARTITION_SCENARIOS: readonly Scenario[] = [
  {
    name: 'dividing',
    streams: ['s-0', 's-1', 's-2'],
    services: 4,
    endsEarly: 20,
    pauseMsEnd: 500,
    cast: [
      { work: createSuperStream, clients: 3, rounds: 5 },
      { work: createSlowly, clients: 1, rounds: 4 },
      { work: deleteSuperStream, clients: 2, rounds: 4 },
      { work: deleteSlowly, clients: 1, rounds: 3 },
      { work: lookAtSuperStream, clients: 2, rounds: 8 },
      { work: deleteStream, clients: 3, rounds: 8 },
      { work: createStream, clients: 1, rounds: 3 },
      { work: unnamed, clients: 2, rounds: 5 },
      { work: maintain, clients: 1, rounds: 2 },
      { work: sweep, clients: 1, rounds: 2 },
    ],
  },
];
