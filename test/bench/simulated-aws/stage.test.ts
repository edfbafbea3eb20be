import { expect, test } from 'vitest';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { batchOf } from '../../support/batches.ts';
import { deployedFunction, INVOKE_DELIVER, TABLE } from './deployment.ts';
import { createStage } from './stage.ts';

test('a function has the permissions of its role', () => {
  const [api, deliver] = [deployedFunction('api'), deployedFunction('deliver')];

  expect(api.allows('s3:DeleteObject', 'Bucket.Arn/id/h/body')).toBe(true);
  expect(api.allows('s3:DeleteObject', 'Bucket.Arn/id/c/chunk')).toBe(false);
  expect(api.allows('dynamodb:Scan', TABLE)).toBe(false);
  expect(api.allows(...INVOKE_DELIVER)).toBe(true);
  expect(deliver.allows('s3:DeleteObject', 'Bucket.Arn/id/c/chunk')).toBe(true);
});

test('L11: a short delay wakes deliver, and a long one waits for its schedule', async () => {
  const stage = createStage(1);
  const delay = { field: 'delay_ms', index: 0 };
  await publishMessages(stage.setUp, { stream: 's', batch: batchOf('now'), create: true });
  await stage.run(stage.sleep(10_000));

  for (const [index, ms] of [1_000, 150_000].entries()) {
    const delayed = [{ ...delay, delay: { kind: 'after', ms } }];
    await stage.run(
      stage.request((api) => publishMessages(api, { stream: 's', batch: batchOf('x'), delayed })),
    );
    await stage.run(stage.sleep(ms + 1_000));
    expect((await stage.setUp.log.tail('s')).next).toBe(2 + index);
  }
  expect(stage.figures()).toMatchObject({ 'wake-ups': 1, 'denied calls': 0, 'logged errors': 0 });
});

test('L15: deliver postpones a backlog for a damaged stream, and releases the others', async () => {
  const stage = createStage(1);
  const texts = Array.from({ length: 1_000 }, () => 'x'.repeat(500));
  const delayed = texts.map((_, index) => ({
    field: 'delay_ms',
    index,
    delay: { kind: 'after', ms: 5_000 },
  }));
  for (const stream of ['bad', 'good']) {
    await publishMessages(stage.setUp, { stream, batch: batchOf('now'), create: true });
    await publishMessages(stage.setUp, { stream, batch: batchOf(...texts), delayed });
  }
  const item = await stage.table.get(tailKey('bad'));
  await stage.table.put({ item: { ...item, n: { S: 'damaged' } } });
  await stage.run(stage.sleep(10_000));
  expect((await stage.setUp.log.tail('good')).next).toBe(1_001);

  await stage.table.put({ item });
  await stage.run(stage.sleep(200_000));
  expect((await stage.setUp.log.tail('bad')).next).toBe(1);
  await stage.run(stage.sleep(110_000));
  expect((await stage.setUp.log.tail('bad')).next).toBe(1_001);
  expect(stage.figures()).toMatchObject({ 'denied calls': 0 });
});

test('with jitter, each scheduled run starts late by a time of its own', async () => {
  const stage = createStage(1, { jitterMs: 5_000 });
  const latenesses: number[] = [];
  for (const dueMs of [35_000, 95_000, 155_000]) {
    await stage.run(stage.sleep(dueMs - 1 - stage.clock.elapsedMs()));
    while (stage.account.invocations.maintain === latenesses.length)
      await stage.run(stage.sleep(50));
    latenesses.push(stage.clock.elapsedMs() - dueMs);
  }

  expect(new Set(latenesses).size).toBe(3);
  expect(Math.max(...latenesses)).toBeLessThan(5_050);
});
