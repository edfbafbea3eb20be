/** Group counters and gauges. */
import { describe, expect } from 'vitest';
import type { LocalApi } from '../../support/api.ts';
import { ack, askFor, declareGroup, nack, receive } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

async function lines(api: LocalApi, pattern: RegExp): Promise<readonly string[]> {
  const { text } = await api.call('GET /metrics');
  return text.split('\n').filter((line) => !line.startsWith('#') && pattern.test(line));
}

/** Every request to DynamoDB is charged. */
const SAMPLE_INTERVAL_MS = { embedded: 10_000, aws: 60_000 };

describe.each(STORES)('group metrics, in %s', (store) => {
  const test = groupTest(store);

  test('counts claims, delivered messages and settlement outcomes', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, { backoff: { base: 0 } });
    const request = { member: 'm', max: 5, request_id: 'r' };
    const first = await receive(api, request);
    await receive(api, request);
    await nack(api, first, { offsets: [0], terminal: true });
    await nack(api, first, { offsets: [1] });
    await nack(api, first, { offsets: [2], delay: '1h' });
    await ack(api, first);
    await ack(api, first);
    const due = await receive(api, { member: 'm', max: 5 });
    await receive(api, { member: 'm', max: 2, settle: { claim: due.claim } });
    await api.clock.advance(30_000);
    await receive(api, { member: 'm', max: 1 });
    await askFor(api, { max: 0 });

    expect(await lines(api, /^varve_(claims|group_messages|settled|dead_m)/)).toEqual([
      'varve_claims_total{kind="again"} 1',
      'varve_claims_total{kind="expired"} 1',
      'varve_claims_total{kind="fresh"} 2',
      'varve_claims_total{kind="rows"} 1',
      'varve_dead_messages_total 1',
      'varve_group_messages_total 14',
      'varve_settled_messages_total{outcome="acknowledged"} 3',
      'varve_settled_messages_total{outcome="delayed"} 1',
      'varve_settled_messages_total{outcome="failed"} 1',
      'varve_settled_messages_total{outcome="released"} 0',
      'varve_settled_messages_total{outcome="terminal"} 1',
    ]);
  });

  test('S10: a message awaiting retry raises the oldest age but not the lag', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api);
    await nack(api, await receive(api));
    await api.clock.advance(40_000);
    expect(await lines(api, /^varve_group_(lag_seconds|members|oldest)/)).toEqual([
      'varve_group_lag_seconds{stream="s",group="g"} 0',
      'varve_group_members{stream="s",group="g"} 0',
      'varve_group_oldest_seconds{stream="s",group="g"} 40',
    ]);
  });

  test("S10: refreshes each group's gauges periodically", async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, {}, '%22quoted%22');
    await declareGroup(api, { start: 'next' }, 'b');
    await api.clock.advance(3_000);
    const quoted = `${STREAM}/groups/%22quoted%22`;
    const claim = await receive(api, { max: 4 }, quoted);
    await nack(api, claim, { offsets: [0], path: quoted });
    await nack(api, claim, { offsets: [1], terminal: true, path: quoted });
    const labels = '{stream="s",group="\\"quoted\\""}';
    const other = '{stream="s",group="b"}';
    expect(await lines(api, /^varve_group(_(?!messages)|s_)/)).toEqual([
      `varve_group_claimed_offset${labels} 4`,
      `varve_group_claimed_offset${other} 10`,
      `varve_group_committed_offset${labels} 2`,
      `varve_group_committed_offset${other} 10`,
      `varve_group_dead${labels} 1`,
      `varve_group_dead${other} 0`,
      `varve_group_deferred${labels} 0`,
      `varve_group_deferred${other} 0`,
      `varve_group_depth${labels} 9`,
      `varve_group_depth${other} 0`,
      `varve_group_dropped${labels} 0`,
      `varve_group_dropped${other} 0`,
      `varve_group_held${labels} 0`,
      `varve_group_held${other} 0`,
      `varve_group_inflight${labels} 2`,
      `varve_group_inflight${other} 0`,
      `varve_group_lag_messages${labels} 8`,
      `varve_group_lag_messages${other} 0`,
      `varve_group_lag_seconds${labels} 3`,
      `varve_group_lag_seconds${other} 0`,
      `varve_group_members${labels} 1`,
      `varve_group_members${other} 0`,
      `varve_group_oldest_seconds${labels} 3`,
      `varve_group_oldest_seconds${other} 0`,
      `varve_group_ready${labels} 1`,
      `varve_group_ready${other} 0`,
      'varve_groups_not_shown 0',
    ]);
    await ack(api, claim, { path: quoted });
    await api.clock.advance(SAMPLE_INTERVAL_MS[store] - 1);
    expect(await lines(api, /^varve_group_inflight/)).toContain(`varve_group_inflight${labels} 2`);
    await api.clock.advance(1);
    expect(await lines(api, /^varve_group_inflight/)).toContain(`varve_group_inflight${labels} 0`);
    await api.call(`DELETE ${quoted}`);
    await api.clock.advance(SAMPLE_INTERVAL_MS[store]);
    expect(await lines(api, /^varve_group_inflight/)).toEqual([`varve_group_inflight${other} 0`]);
  });
});
