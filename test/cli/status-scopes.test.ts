/** `varve status --check` for callers that may read only some resources, or none. */
import { expect, test } from 'vitest';
import { scopedCli } from '../support/scoped-cli.ts';

async function withHeldGroup() {
  const { owner, run } = await scopedCli();
  const clicks = owner.superStream('clicks');
  await clicks.declare({ partitions: 2 });
  await clicks.publish({ key: 'ada', text: 'a' });
  const group = owner.group({ superStream: 'clicks', name: 'count' });
  await group.declare({ ordering: 'key', onFailure: 'hold' });
  const claim = await group.receive({ member: 'm' });
  await claim.nack(claim.messages, { terminal: true });
  return run;
}

test('A19: the check fails for a caller that can read nothing, and names the scope', async () => {
  const run = await withHeldGroup();
  for (const [scope, flags] of [
    ['tag:monitoring', ''],
    ['write:*/* configure:*/* view:*/* tag:administrator', ''],
    ['read:*/*/eu.*', ''],
    ['read:*/shop.* read:*/c', ' --prefix clicks'],
  ])
    expect(await run(scope, `status --check${flags}`), scope).toMatchObject({
      code: 1,
      err: expect.stringMatching(/no read scope.*read:\*\//),
    });
  expect(await run('tag:monitoring', 'status')).toMatchObject({
    code: 0,
    err: expect.stringContaining('no read scope'),
  });
});

test('A19: the check sees the groups of a super stream without a scope on its partitions', async () => {
  const run = await withHeldGroup();
  for (const scope of ['read:*/clicks', 'read:*/clicks*'])
    for (const flags of ['', ' --prefix cl'])
      expect(await run(scope, `status --check${flags}`), scope).toMatchObject({
        code: 1,
        err: 'varve: held: clicks/count\n',
      });
});

test('A19: a team without resources passes, although another team has a problem', async () => {
  const run = await withHeldGroup();
  for (const flags of ['', ' --prefix sh', ' --prefix shop.eu'])
    expect(await run('read:*/shop.*', `status --check${flags}`)).toMatchObject({
      code: 0,
      err: '',
    });
  expect(await run('read:*/*', 'status --check --prefix shop')).toMatchObject({ code: 0, err: '' });
});
