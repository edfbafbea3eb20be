import { describe, expect } from 'vitest';
import { CLAIMS_MAX } from '../../../lib/core/groups/group-state.ts';
import { storesOr } from '../../support/full-run.ts';
import {
  ack,
  askFor,
  declareGroup,
  occupy,
  offsetsIn,
  publishMany,
  receive,
  shown,
} from '../../support/groups/group-steps.ts';
import { groupTest } from '../../support/groups/group-test.ts';
import { createStream, STREAM, told } from '../../support/publish/publish-steps.ts';

const LEASE_MS = 30_000;

describe.each(storesOr('aws'))('a receive, in %s', (store) => {
  const test = groupTest(store);

  test('S2 S5: is rejected at the limit of open claims', async ({ api }) => {
    await createStream(api);
    await publishMany(api, CLAIMS_MAX + 100);
    await declareGroup(api, { ordering: 'key' });
    await occupy(api, { claims: CLAIMS_MAX - 3 });
    await declareGroup(api, {}, 'other');
    const claims = [];
    for (let count = 0; count < 3; count++) claims.push(await receive(api, { max: 1 }));
    const rejected = await askFor(api, { max: 1 });
    expect(told(rejected)).toMatchObject({
      status: 429,
      code: 'too_many_claims',
      retryable: true,
      side_effects: 'none',
      retry_after: 30,
    });
    expect(rejected.headers.get('retry-after')).toBe('30');
    expect(await shown(api)).toMatchObject({ claimed: CLAIMS_MAX });
    expect(offsetsIn(await receive(api, { max: 1 }, `${STREAM}/groups/other`))).toEqual([0]);

    const settle = { claim: claims[0]?.claim };
    expect(offsetsIn(await receive(api, { max: 1, settle }))).toEqual([CLAIMS_MAX]);
    await ack(api, claims[1] ?? { claim: '' });
    expect(offsetsIn(await receive(api, { max: 1 }))).toEqual([CLAIMS_MAX + 1]);
    expect((await askFor(api, { max: 1 })).status).toBe(429);

    const waiting = receive(api, { max: 1, wait: 20 });
    await api.clock.advance(1_000);
    await ack(api, claims[2]);
    expect(offsetsIn(await waiting)).toEqual([CLAIMS_MAX + 2]);
    await api.clock.advance(LEASE_MS);
    expect((await askFor(api, { max: 1 })).status).toBe(200);
  });
});
