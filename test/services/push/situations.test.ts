/** The situations of support/push/situations.ts, for groups and queues. The fleet model runs the real functions. */
import { describe, expect, test } from 'vitest';
import { hostOf } from '../../bench/simulated-aws/push-rows.ts';
import { createStage } from '../../bench/simulated-aws/stage.ts';
import { IS_FULL, variantsFor } from '../../support/full-run.ts';
import { pushing } from '../../support/push/pushing.ts';
import { SITUATIONS } from '../../support/push/situations.ts';

const HOSTS = {
  folder({ run }, kind) {
    const push = pushing({ store: 'embedded' });
    const { components, clock } = push.api;
    Object.assign(components.random, createStage(1).fastApi.random);
    const onCall = (handler) => Object.assign(push, { handler });
    return run({ components, pass: (ms) => clock.run(ms), onCall, kind });
  },
  async fleet({ run, isCpuBound }, kind) {
    // The limits judge the rules alone. The benchmark has a group's figures with CPU time.
    const stage = createStage(1, isCpuBound ? { callMs: 0 } : {});
    const figures = await stage.run(run(hostOf(stage, kind)));
    expect(stage.figures()).toMatchObject({ 'denied calls': 0, 'logged errors': 0 });
    return figures;
  },
};
const KINDS = ['group', 'queue'];

describe.each(Object.keys(HOSTS))('%s', (host) => {
  for (const [at, situation] of SITUATIONS.entries()) {
    // The fleet model costs several times as much.
    if (!IS_FULL && host === 'fleet' && at > 1) continue;
    const condition = host === 'fleet' && situation.isCpuBound ? ', without CPU time' : '';
    test.each(variantsFor(at, KINDS))(`PU11: ${situation.name}${condition}: a %s`, async (kind) => {
      const figures = await HOSTS[host](situation, kind);
      for (const [name, [lowest, highest]] of Object.entries(situation.limits)) {
        expect(figures[name], name).toBeGreaterThanOrEqual(lowest);
        expect(figures[name], name).toBeLessThanOrEqual(highest);
      }
    });
  }
});
