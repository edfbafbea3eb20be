/** A handler that stops at its first failure, as one for Kinesis does, and declares nothing. */
import { expect, test } from 'vitest';
import { reportedResult } from '../../../lib/protocols/http/push/failure-report.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { GROUP, HOOK, pushing } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

test.for(STORES)('PU63: under key order on %s, it gets every message', async (store) => {
  const push = pushing({ store });
  const texts = Array.from({ length: 50 }, (_, n) => String(n));
  const failing = new Set(['3', '24', '25']);
  const handled: string[] = [];
  push.handler = (call) => {
    const at = call.texts.findIndex((text) => failing.delete(text));
    handled.push(...(at < 0 ? call.texts : call.texts.slice(0, at)));
    const batchItemFailures = at < 0 ? [] : [{ itemIdentifier: call.idPrefix + call.offsets[at] }];
    return reportedResult(JSON.stringify({ batchItemFailures }), call);
  };
  await push.declare(GROUP, { ordering: 'key' });
  await push.publish(GROUP, ...texts.map((text) => ({ text, key: text })));
  await push.request(`PUT ${GROUP}/push`, HOOK);
  await push.pass(20_000, 500);

  expect(handled.toSorted()).toEqual(texts.toSorted());
});
