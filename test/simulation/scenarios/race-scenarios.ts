/** One client runs a script from `races.ts`. No request fails by chance, so the script reaches its race. */
import { CALM } from '../faults.ts';
import { shortSegments } from './change-streams.ts';
import {
  bindDuringPruning,
  commitAfterRewind,
  commitAfterTokenReturns,
  commitBeforeNewEpoch,
  commitDuringRecovery,
  deleteDuringEviction,
  openDuringTask,
  packWithGaps,
  sealDroppedSegment,
} from './races.ts';
import type { Scenario, Work } from './scenario.ts';
import type { ScenarioName } from './scenario-names.ts';

export const RACE_SCENARIOS: readonly Scenario[] = [
  scripted('race-recovery', commitDuringRecovery, 4),
  scripted('race-tokens', commitAfterTokenReturns, 2),
  scripted('race-epochs', commitBeforeNewEpoch, 2),
  scripted('race-sealing', sealDroppedSegment, 2),
  scripted('race-packing', packWithGaps, 1),
  scripted('race-tasks', openDuringTask, 2),
  {
    ...scripted('race-eviction', deleteDuringEviction, 2),
    settings: ({ chance }) => ({ consumer_limit: 1 + chance.below(3) }),
  },
  scripted('race-rewinding', commitAfterRewind, 2),
  scripted('race-pruning', bindDuringPruning, 2),
];

function scripted(name: ScenarioName, work: Work, rounds: number): Scenario {
  return {
    name,
    streams: 1,
    services: 2,
    faults: { ...CALM, shortPage: 30 },
    settings: shortSegments,
    waitsForResponses: true,
    cast: [{ work, clients: 1, rounds }],
  };
}
