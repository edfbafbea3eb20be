/** Runners of 0.10.0 and of this build take turns on one fair target, and each continues from the other's stored status. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseGroup } from '../../lib/core/groups/parse-group.ts';
import { afterResume } from '../../lib/core/push/failure-policy.ts';
import { planCall } from '../../lib/core/push/plan-push.ts';
import { hasProbedKey, isProbing, nextWaitEndMs } from '../../lib/core/push/push-status.ts';
import { decodePushStatus, encodePushStatus } from '../../lib/format/push-status.ts';
import { START_MS } from '../support/api.ts';
import { BUSY, DONE, FAILED } from '../support/push/pushing.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

const RELEASE = '862c9fd8';
const MODULES = [
  'core/push/failure-policy',
  'core/push/plan-push',
  'core/push/push-status',
  'format/push-status',
];
const { settings } = parseGroup({ fairness: 'key' });

describe.skipIf(isUnavailable(RELEASE))('beside 0.10.0', () => {
  const current = { afterResume, planCall, decodePushStatus, encodePushStatus };
  const released = {};
  let folder: ReturnType<typeof unpackRelease>;
  beforeAll(async () => {
    folder = unpackRelease(RELEASE);
    for (const name of MODULES)
      Object.assign(released, await import(`${folder.path}/lib/${name}.ts`));
  });
  afterAll(() => folder[Symbol.dispose]());

  /** Returns the stored text. */
  function after(build, text, { result = FAILED, hash = 1, calls = 1, nowMs = START_MS } = {}) {
    const sent = [{ offset: 0, attempt: 1, hash }];
    const call = { settings, result, sent, startMs: nowMs, nowMs, jitter: 0 };
    let status = build.decodePushStatus(text);
    for (let left = calls; left > 0; left--) status = build.planCall(status, call).status;
    return build.encodePushStatus(status);
  }

  const probedKey = () => after(current, '{}', { calls: 20 });

  test('PU30: both builds read every status of a mixed run alike', () => {
    const random = seededRandom(1);
    const failures = [{ ...FAILED, error: { response: 'no' } }, FAILED, BUSY];
    let text = '{}';
    let withProbedKey = 0;
    for (let turn = 0; turn < 500; turn++) {
      text = after(random() < 0.7 ? current : released, text, {
        result: random() < 0.4 ? DONE : failures[Math.floor(random() * failures.length)],
        hash: Math.floor(random() * 40),
        calls: Math.ceil(random() * 30),
        nowMs: START_MS + turn * 1_000,
      });
      const ours = decodePushStatus(text);
      withProbedKey += Number(hasProbedKey(ours));

      expect(released.decodePushStatus(text)).toEqual(ours);
    }
    expect(withProbedKey).toBeGreaterThan(0);
  });

  test("PU31: 0.10.0 does not take a key's probes for the target's, and starts its own after ten more errors", () => {
    const isProbedAfter = (calls) =>
      released.isProbing(released.decodePushStatus(after(released, probedKey(), { calls })));

    expect([0, 9, 10].map(isProbedAfter)).toEqual([false, false, true]);
  });

  test('PU30: after 0.10.0 has dropped the streaks of keys, twenty errors start the probes again', () => {
    const resumed = released.afterResume(
      released.decodePushStatus(probedKey()),
      settings,
      START_MS,
    );
    const text = released.encodePushStatus(resumed);
    const status = decodePushStatus(after(current, text, { calls: 20 }));

    expect(decodePushStatus(text)).not.toHaveProperty('keyStreaks');
    expect([hasProbedKey(status), isProbing(status)]).toEqual([true, false]);
  });

  test("PU32: a key's probes that 0.10.0 has kept through a success end with the next one", () => {
    const text = after(released, probedKey(), { result: DONE });

    expect(nextWaitEndMs(decodePushStatus(text), START_MS)).toBe(START_MS + 1_000);
    expect(hasProbedKey(decodePushStatus(after(current, text, { result: DONE, hash: 2 })))).toBe(
      false,
    );
  });
});
