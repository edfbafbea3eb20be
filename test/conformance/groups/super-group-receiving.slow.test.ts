import { describe, expect } from 'vitest';
import { CLAIMS_MAX } from '../../../lib/core/groups/group-state.ts';
import { askFor, occupy, shown } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  declareSuperGroup,
  fill,
  SUPER_GROUP,
  take,
} from '../../support/groups/super-group-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';

describe.each(STORES)('a receive on a super stream, in %s', (store) => {
  const test = groupTest(store);

  test('S2 S3: settles in a partition that is at its claim limit', async ({ api }) => {
    await declareSuperGroup(api, { ordering: 'key' }, 2);
    await api.call('POST /v1/streams/o-0/messages', {
      body: { messages: Array(CLAIMS_MAX + 100).fill({ text: '' }) },
    });
    await occupy(api, { stream: 'o-0', claims: CLAIMS_MAX - 1 });
    const last = await take(api, 'A', { max: 9 });
    expect(told(await askFor(api, {}, SUPER_GROUP))).toMatchObject({ status: 200, claim: null });
    await fill(api, 1, 20);
    const settled = last.messages.slice(0, 8).map(({ offset }) => offset);
    for (const offset of settled) {
      const settling = { settle: { claim: last.claim, offsets: [offset] } };
      const received = await take(api, 'A', { max: 1, ...settling });
      expect(received.claim).not.toBeNull();
    }
    expect(await shown(api, '/v1/streams/o-0/groups/g')).toMatchObject({ inflight: CLAIMS_MAX });
  });
});
