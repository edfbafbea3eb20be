import { expect, test } from 'vitest';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { batchOf } from '../../support/batches.ts';
import { deployedFunction, INVOKE_DELIVER } from './deployment.ts';
import { createStage } from './stage.ts';

test('a function has the permissions of its role', () => {
  const [api, deliver] = [deployedFunction('api'), deployedFunction('deliver')];

  expect(api.allows('s3:DeleteObject', 'Bucket.Arn/id/h/body')).toBe(true);
  expect(api.allows('s3:DeleteObject', 'Bucket.Arn/id/c/chunk')).toBe(false);
  expect(api.allows('dynamodb:Scan', 'Table.Arn')).toBe(false);
  expect(api.allows(...INVOKE_DELIVER)).toBe(true);
  expect(deliver.allows('s3:DeleteObject', 'Bucket.Arn/id/c/chunk')).toBe(true);
});

test('L11: a short delay wakes deliver, and a long one waits for its schedule', {
  tags: 'slow',
}, async () => {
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
