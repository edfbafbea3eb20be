import { expect, test } from 'vitest';
import { type LiveLoad, measureLive } from './live-load.ts';

const TIMEOUT_MS = 60_000;
const LOAD: LiveLoad = {
  seed: 1,
  seconds: 2,
  rate: 5,
  batch: 100,
  consumers: { sessions: { kind: 'work', workers: 2, ordering: 'key' } },
};

test(
  'the same seed gives workers the same figures',
  async () => expect(await measureLive(LOAD)).toEqual(await measureLive(LOAD)),
  TIMEOUT_MS,
);
