/** A group whose filter matches little of a long stream. */
import { expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { createApiOn } from '../../support/faulty-api.ts';
import { declareGroup, receive, shown } from '../../support/groups/group-steps.ts';
import type { ManualClock } from '../../support/manual-clock.ts';
import { createStream, publish } from '../../support/publish/publish-steps.ts';

const test = inProcess('faults in the store');

test('S2 F9: a slow filtered receive returns early, and the next one resumes the scan', async () => {
  let clock: ManualClock | undefined;
  const api = createApiOn((log) => ({
    ...log,
    async scanChunks(...args) {
      await clock?.advance(3_000);
      return await log.scanChunks(...args);
    },
  }));
  ({ clock } = api);
  await createStream(api);
  for (let at = 0; at < 5; at++) await publish(api, [{ text: 'x'.repeat(1_000_000) }]);
  await publish(api, [{ text: 'wanted', headers: { 'x-stream-filter-value': 'a' } }]);
  await declareGroup(api, { filter: 'a' });

  expect(await receive(api)).toMatchObject({ claim: null, messages: [], poll_after_ms: 0 });
  const { claimed } = await shown(api);
  expect(claimed).toSatisfy((at) => at > 0 && at < 5);
  for (let count = 0; count < 10; count++) {
    const { messages } = await receive(api);
    if (messages.length === 0) continue;
    expect(messages).toMatchObject([{ offset: 5, text: 'wanted' }]);
    return;
  }
  throw new Error('no receive reached the matching message');
});
