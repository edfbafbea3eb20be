/** The contract for claims: changes are atomic and conditional. */
import { expect, test } from 'vitest';
import { NO_TOTALS } from '../../../lib/core/groups/group-state.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import { at } from '../../support/batches.ts';
import {
  claimOf,
  hashOf,
  memberOf,
  rowOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { createStream, type Subject } from '../contract-steps.ts';
import { createGroupSteps } from './group-steps.ts';

const REFUSED = { kind: 'conflict' };

export function describeClaims({ ports, restart }: Subject): void {
  const { create, state, change, claim, rows } = createGroupSteps({ ports });

  test('S4: only one claim succeeds per version', async () => {
    await createStream(ports());
    const key = await create('g');
    const request = hashOf(5);
    const wanted = {
      structure: structureOf({ epoch: 1, version: 0 }, { claimed: at(10), active: 1, usedMs: 7 }),
      members: [memberOf(1)],
      claims: [{ after: claimOf(1, [0, 10], { request }) }],
    };
    const outcome = await change(key, wanted);
    expect(await change(key, wanted)).toEqual(REFUSED);
    await restart();
    const now = await state(key);
    expect(outcome).toEqual({ kind: 'done', state: now });
    expect(now).toEqual({
      epoch: 1,
      version: 1,
      rowsVersion: 0,
      totals: NO_TOTALS,
      claimed: 10,
      members: [memberOf(1)],
      active: 1,
      claims: new Map([[1, claimOf(1, [0, 10], { request })]]),
      settled: new Map(),
      usedMs: 7,
    });
  });

  test('S4: a claim with a stale epoch conflicts', async () => {
    await createStream(ports());
    const key = await create('g');
    const structure = structureOf({ epoch: 2, version: 0 });
    expect(await change(key, { structure })).toEqual(REFUSED);
  });

  test('S3: claims are settled independently, each once', async () => {
    await createStream(ports());
    const key = await create('g');
    const [one, two] = [await claim(key, claimOf(1, [0, 4])), await claim(key, claimOf(2, [4, 9]))];
    const settle = (n: number) => ({
      claims: [{ before: n === 1 ? one : two }],
      settled: [{ n, hash: hashOf(n) }],
    });
    expect((await change(key, settle(1))).kind).toBe('done');
    expect(await change(key, settle(1))).toEqual(REFUSED);
    expect((await change(key, settle(2))).kind).toBe('done');
    expect(await state(key)).toMatchObject({
      version: 2,
      claims: new Map(),
      settled: new Map([
        [1, hashOf(1)],
        [2, hashOf(2)],
      ]),
    });
  });

  test('S3: each slot records its latest settlement', async () => {
    await createStream(ports());
    const key = await create('g');
    for (const n of [1, 33]) {
      const before = claimOf(n, [n, n + 1]);
      const structure = structureOf(await state(key), { nextVersion: n });
      await change(key, { structure, claims: [{ after: before }] });
      await change(key, { claims: [{ before }], settled: [{ n, hash: hashOf(n) }] });
    }
    expect((await state(key)).settled).toEqual(new Map([[1, hashOf(33)]]));
  });

  test('S3: a change based on a stale claim conflicts', async () => {
    await createStream(ports());
    const key = await create('g');
    const before = await claim(key, claimOf(1, [0, 10]));
    const rest = { ...before, runs: runOf(5, 10), revision: 1, last: hashOf(9) };
    expect((await change(key, { claims: [{ before, after: rest }] })).kind).toBe('done');
    const extended = { ...before, revision: 1, deadlineMs: 99_000 };
    expect(await change(key, { claims: [{ before, after: extended }] })).toEqual(REFUSED);
    const structure = structureOf(await state(key));
    const taken = claimOf(2, [0, 10], { order: 2 });
    expect(await change(key, { structure, claims: [{ before }, { after: taken }] })).toEqual(
      REFUSED,
    );
    const takeover = {
      structure,
      claims: [{ before: rest, after: { ...taken, runs: rest.runs } }],
    };
    expect((await change(key, takeover)).kind).toBe('done');
    expect([...(await state(key)).claims.keys()]).toEqual([2]);
  });

  test('S3 S4: settles and claims in one change', async () => {
    await createStream(ports());
    const key = await create('g');
    const before = await claim(key, claimOf(1, [0, 10]));
    const next = claimOf(2, [10, 20]);
    const structure = structureOf(await state(key), { claimed: at(20) });
    const settled = [{ n: 1, hash: hashOf(1) }];
    const wanted = { structure, claims: [{ before }, { after: next }], settled };
    expect((await change(key, wanted)).kind).toBe('done');
    expect(await state(key)).toMatchObject({ claimed: 20, claims: new Map([[2, next]]) });
    expect(await change(key, wanted)).toEqual(REFUSED);
  });

  test('S16: all open claims can be taken over in one change', async () => {
    await createStream(ports());
    const key = await create('g');
    const claims = Array.from({ length: 63 }, (_, index) =>
      claimOf(index + 1, [index * 10, index * 10 + 10]),
    );
    await change(key, {
      structure: structureOf(await state(key), { nextVersion: 63, claimed: at(630) }),
      claims: claims.map((after) => ({ after })),
    });
    const merged = claimOf(64, [0, 630], { order: 2 });
    const structure = structureOf(await state(key), { active: 2 });
    const wanted = {
      structure,
      claims: [...claims.map((before) => ({ before })), { after: merged }],
    };
    expect((await change(key, wanted)).kind).toBe('done');
    expect(await state(key)).toMatchObject({ active: 2, claims: new Map([[64, merged]]) });
  });

  test('S16: members register with a claim, and can renew while registered', async () => {
    await createStream(ports());
    const key = await create('g');
    expect(await change(key, { members: [memberOf(1)] })).toEqual(REFUSED);
    const [first, second] = [memberOf(1), memberOf(2)];
    await change(key, { structure: structureOf(await state(key)), members: [second, first] });
    expect((await state(key)).members).toEqual([first, second]);
    expect((await change(key, { members: [memberOf(2, 20_000)] })).kind).toBe('done');
    const structure = structureOf(await state(key), { gone: [first.key, hashOf(8)] });
    expect((await change(key, { structure })).kind).toBe('done');
    expect((await state(key)).members).toEqual([memberOf(2, 20_000)]);
    expect(await change(key, { members: [first] })).toEqual(REFUSED);
  });

  test('S3: a claim ends atomically with the creation of its rows', async () => {
    await createStream(ports());
    const key = await create('g');
    const before = await claim(key, claimOf(1, [0, 10]));
    const failed = rowOf([3, 5], { failures: 1, reason: 'rejected' });
    const wanted = {
      claims: [{ before }],
      settled: [{ n: 1, hash: hashOf(1) }],
      rows: [{ after: failed }, { after: rowOf([7, 8], { state: 'dead' }) }],
    };
    expect((await change(key, wanted)).kind).toBe('done');
    expect(await change(key, wanted)).toEqual(REFUSED);
    expect(await rows(key)).toEqual([failed]);
    const again = await claim(key, claimOf(2, [3, 5], { ofRows: true }));
    const stale = { before: { ...failed, failures: 2 } };
    expect(await change(key, { claims: [{ before: again }], rows: [stale] })).toEqual(REFUSED);
    expect((await state(key)).claims.size).toBe(1);
    const done = { claims: [{ before: again }], rows: [{ before: failed }] };
    expect((await change(key, done)).kind).toBe('done');
    expect(await rows(key)).toEqual([]);
    expect(await rows(key, 'dead')).toHaveLength(1);
  });
}
