/** Invokes the scheduled functions on work that became due hours ago. */
import { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { offset, streamId } from '../../../../lib/core/log/ids.ts';
import { openAws } from '../../../../lib/stores/aws/open-aws.ts';
import { streamPrefix } from '../../../../lib/stores/format/object-key.ts';
import { createPrometheusMeter } from '../../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../../lib/system/system-random.ts';
import { ownerOf, STACK } from '../../../../scripts/local/deploy.ts';
import { batchOf, streamName } from '../../../support/batches.ts';
import { createStream, readTexts, STREAM } from '../../../support/publish/publish-steps.ts';
import { range } from '../../../support/read/read-steps.ts';
import { openBucket } from '../bucket.ts';
import { watchLog } from '../function-log.ts';
import { stageOfRun } from '../stage.ts';
import { functionUrlApi } from '../stage-api.ts';

const { endpoint, logFile, bucket, table } = stageOfRun();
const LATE_MS = 3 * 3_600_000;
const BACKLOG_MS_MAX = 900_000;

async function invoke(name: 'deliver' | 'maintain') {
  const lambda = new LambdaClient(ownerOf(endpoint));
  const loggedBy = watchLog(logFile);
  const { FunctionError } = await lambda.send(
    new InvokeCommand({ FunctionName: `${STACK}-${name}`, Payload: '{}' }),
  );
  return { error: FunctionError, lines: loggedBy(name) };
}

/** Opens the stage's store with a clock three hours behind, so that the work it schedules is already due. */
function openLate() {
  const clock = createSystemClock();
  const store = openAws(
    { ...ownerOf(endpoint), bucket, table },
    {
      clock: { ...clock, nowMs: () => clock.nowMs() - LATE_MS },
      random: createSystemRandom(),
      meter: createPrometheusMeter(),
      telemetry: {
        warn() {},
        error: (event, { error }) => expect.fail(`${event}: ${error}`),
      },
    },
  );
  onTestFinished(() => store.close());
  return store;
}

// Earlier tests share the stage, and can leave more deleted streams than one invocation sweeps.
beforeAll(async () => {
  await vi.waitUntil(async () => {
    const { lines } = await invoke('maintain');
    expect(lines.at(-1)).toMatchObject({ event: 'maintained', failed: 0 });
    return lines.at(-1)['overdue_ms'] === 0;
  }, BACKLOG_MS_MAX);
}, BACKLOG_MS_MAX);

test('T11: maintenance deletes trimmed segments and their objects', async () => {
  const api = functionUrlApi();
  // A segment is deleted only when all its messages are trimmed.
  await createStream(api, { segment_max_bytes: 1 });
  const id = streamId(String((await api.call(`GET ${STREAM}`)).json()['stream_id']));
  const { log } = openLate();
  for (const n of range(0, 10)) {
    const append = { stream: streamName('s'), timeMs: Date.now() - LATE_MS };
    await log.commit([{ ...append, batch: batchOf(`${2 * n}`, `${2 * n + 1}`) }]);
  }
  await log.trim(id, offset(13));
  const { names } = openBucket();
  const before = await names(streamPrefix(id));
  const { error, lines } = await invoke('maintain');

  expect({ error, lines }).toEqual({
    error: undefined,
    lines: [
      {
        level: 'info',
        event: 'maintained',
        done: expect.any(Number),
        failed: 0,
        overdue_ms: 0,
        took_ms: expect.any(Number),
      },
    ],
  });
  expect(lines[0]?.['done']).toBeGreaterThan(0);
  expect(before).toHaveLength(10);
  // The seventh object has offsets 12 and 13, and 13 is retained. The retained messages were also packed.
  const left = await names(streamPrefix(id));
  expect(left.filter((name) => name.includes('/c/'))).toEqual(before.slice(6));
  expect(await readTexts(api)).toEqual(range(13, 20).map(String));
});

test('MO4: maintenance logs a stream that is held at over twice its limit', async () => {
  const api = functionUrlApi();
  await createStream(api, { segment_max_bytes: 1, max_length: 1 });
  await api.call(`PUT ${STREAM}/groups/billing`, { body: {} });
  const { log } = openLate();
  for (const text of 'abc') {
    const append = { stream: streamName('s'), timeMs: Date.now() - LATE_MS };
    await log.commit([{ ...append, batch: batchOf(text) }]);
  }

  const { error, lines } = await invoke('maintain');

  const held = { stream: 's', setting: 'max_length', limit: 1, actual: 3, group: 'billing' };
  expect(error).toBeUndefined();
  expect(lines).toContainEqual(
    expect.objectContaining({ level: 'warn', event: 'retention_held', ...held }),
  );
  expect(await readTexts(api)).toEqual([...'abc']);
  await api.call(`DELETE ${STREAM}`);
});

test('the deliver function succeeds when nothing is due', async () => {
  // Other tests share the stage and can leave a check behind.
  await expect
    .poll(() => invoke('deliver'), { timeout: 20_000 })
    .toEqual({
      error: undefined,
      lines: [
        {
          level: 'info',
          event: 'delivered',
          done: 0,
          failed: 0,
          overdue_ms: 0,
          checks_overdue_ms: expect.any(Number),
          push_overdue_ms: expect.any(Number),
          took_ms: expect.any(Number),
        },
      ],
    });
});
