import { describe, expect, test, vi } from 'vitest';
import { corruptError } from '../../../lib/ports/store-error.ts';
import { reportTargets } from '../../../lib/services/push/report-targets.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { DONE, FAILED, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

async function report({ api: { components } }) {
  const lines = {};
  const log = (event, details) => Object.assign(lines, { [event]: details });
  await components.push.wakeUps(0);
  await reportTargets(
    { components, telemetry: { warn: log, error: log } },
    new AbortController().signal,
  );
  return lines;
}

describe.each(['embedded', 'aws'])('on the %s store', (store) => {
  test.each([
    [GROUP, { stream: 's', group: 'g' }],
    [QUEUE, { queue: 'q' }],
  ])(
    'MO2: %s is reported while its runner sleeps, and costs no read once it is idle',
    async (path, names) => {
      const push = pushing({ store });
      push.handler = () => FAILED;
      await push.declare(path, { backoff: { base: '2m' } });
      await push.publish(path, 'a', 'b', 'c');
      await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1 });
      await push.pass(90_000, 3_000);
      expect(await report(push)).toMatchObject({
        push_failing: { ...names, code: 'http_500', failures: 3 },
        push_backlog: { ...names, depth: 3, oldest_seconds: 90 },
      });

      push.handler = () => DONE;
      await push.pass(60_000, 3_000);
      const survey = vi.spyOn(push.api.components.push, 'survey');
      expect([await report(push), survey.mock.calls]).toEqual([{}, []]);
    },
  );

  test('MO2: a slow target has a backlog but is not failing, and a paused one has neither', async () => {
    const push = pushing({ store });
    push.handler = (_, signal) => push.after(200_000, DONE, signal);
    await push.declare(GROUP);
    await push.publish(GROUP, 'a', 'b');
    await push.request(`PUT ${GROUP}/push`, {
      ...HOOK,
      batch_size: 1,
      concurrency: 1,
      timeout: '5m',
    });
    await push.pass(70_000, 5_000);
    expect(await report(push)).toEqual({
      push_backlog: { stream: 's', group: 'g', depth: 2, oldest_seconds: 70 },
    });

    await push.request(`PATCH ${GROUP}/push`, { paused: true });
    expect(await report(push)).toEqual({});
  });

  test('MO1: a failed message is logged once, and one that a length limit removes is not', async () => {
    const push = pushing({ store });
    const deaths = vi.spyOn(push.api.components.metrics, 'reportDeaths');
    push.handler = () => FAILED;
    await push.declare(QUEUE, { max_length: 1 });
    await push.publish(QUEUE, 'a', 'b');
    await push.declare(GROUP, {
      max_attempts: 1,
      dead_letter_exchange: '',
      dead_letter_routing_key: 'q',
    });
    await push.publish(GROUP, 'a');
    await push.request(`PUT ${GROUP}/push`, HOOK);
    await push.pass(3_000, 500);

    expect(deaths.mock.calls.map(([line]) => line)).toEqual([
      { stream: 's', group: 'g', count: 1 },
    ]);
  });
});

test('MO1: a storm of deaths logs 100 lines, and its next line has the rest', () => {
  const counts = [];
  const metrics = createLogMetrics(createPrometheusMeter(), {
    warn: (_, { count }) => counts.push(count),
  });
  for (let ms = 0; ms <= 10_000; ms += 10) metrics.reportDeaths({ queue: 'q', count: 1 }, ms);

  expect(counts).toEqual([...new Array(100).fill(1), 901]);
});

test.each(['http_502', 'http_503', 'connection_refused'])(
  'MO2: a target that gets %s is reported as failing',
  async (code) => {
    const push = Object.assign(pushing({}), { handler: () => ({ kind: 'unavailable', code }) });
    await push.declare(QUEUE);
    await push.request(`PUT ${QUEUE}/push`, HOOK);
    await push.publish(QUEUE, 'a');
    await push.api.clock.run(10_000);

    expect(await report(push)).toMatchObject({ push_failing: { queue: 'q', code } });
  },
);

test.each(['g', 'g2'])(
  'MO2: damage to group %s hides no other target of its stream',
  async (damaged) => {
    const push = Object.assign(pushing({}), { handler: () => FAILED });
    for (const path of [GROUP, `${GROUP}2`]) {
      await push.declare(path, { backoff: { base: '1h', cap: '1h' } });
      await push.request(`PUT ${path}/push`, HOOK);
    }
    await push.publish(GROUP, 'a');
    await push.pass(90_000, 3_000);
    const { groups } = push.api.components;
    const { load } = groups;
    groups.load = (id, name) =>
      name === damaged ? Promise.reject(corruptError('damaged')) : load(id, name);

    expect(await report(push)).toMatchObject({
      push_report_failed: { group: damaged },
      push_backlog: { group: damaged === 'g' ? 'g2' : 'g' },
    });
  },
);
