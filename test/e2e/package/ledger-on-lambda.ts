/** Follows "On Lambda" in docs/events.md on the emulator. */
import { readFileSync } from 'node:fs';
import { DynamoDBClient, ScanCommand } from '@aws-sdk/client-dynamodb';
import { expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { fullTest } from '../../support/full-test.ts';

const PROJECT = 'tarball/ledger-on-lambda';
const UNATTENDED = {
  AWS_EC2_METADATA_DISABLED: 'true',
  CDK_NOTICES: 'false',
  CDK_REQUIRE_APPROVAL: 'never',
  CDK_OUTPUTS_FILE: 'outputs.json',
};

const soon = (read) => expect.poll(read, { timeout: 100_000, interval: 500 });
const entry = (type, cents) => ({ key: 'ada', json: { type, id: `${cents}`, cents } });

export function testLedgerOnLambda({ at, sh, env, emulator }) {
  const run = (command) =>
    sh(PROJECT, command, { ...ownerEnvironment(emulator()), ...env, ...UNATTENDED });

  function steps() {
    const guide = readFileSync(at('tarball/node_modules/varve/docs/events.md'), 'utf8');
    const section = guide.split('\n## ').find((text) => text.startsWith('On Lambda'));
    // The project has these packages already.
    return Array.from(section.matchAll(/^```sh\n(.*?)^```/gms), ([, code]) =>
      code.replace(/^npm install .*\n/, ''),
    );
  }

  async function balances() {
    const TableName = JSON.parse(readFileSync(at(PROJECT, 'outputs.json'))).ledger.Table;
    const client = new DynamoDBClient(ownerOf(emulator()));
    const { Items } = await client.send(new ScanCommand({ TableName }));
    const rows = Items.filter(({ account }) => account.S === 'ada');
    return Object.fromEntries(rows.map(({ model, balance }) => [model.S, Number(balance.N)]));
  }

  async function accountsOfStage() {
    const { url } = JSON.parse(await run('npx varve status --stage ledger --json'));
    return connect({ url }).stream('accounts');
  }

  test('S25: a projection on DynamoDB applies each event once', async () => {
    await sh('.', `cp -r tarball/node_modules/varve/examples/ledger ${PROJECT}`);
    await run(steps()[0]);
    const accounts = await accountsOfStage();
    await accounts.publish(entry('Withdrawn', 30));
    await soon(balances).toEqual({ balances: 70 });

    await accounts.group('balances').seek('first');
    await accounts.publish(entry('Deposited', 5));
    await soon(() => accounts.group('balances').describe()).toMatchObject({
      lag: { messages: 0 },
      inflight: 0,
      dead: 0,
    });
    expect(await balances()).toEqual({ balances: 75 });
  });

  fullTest(
    'O22: it is rebuilt beside the live model, and holds once offsets start again',
    async () => {
      await run(steps()[1]);
      await soon(balances).toEqual({ balances: 75, 'balances-v2': 75 });

      const accounts = await accountsOfStage();
      const definitions = await run('npx varve export --stage ledger');
      await accounts.delete();
      await run(`npx varve apply --stage ledger -f - <<'END'\n${definitions}\nEND`);
      // Ada's event gets an offset above the stored one, so only its `sourceId` can refuse it.
      const others = [1, 2, 3].map((cents) => ({ ...entry('Deposited', cents), key: 'bob' }));
      await accounts.publish([...others, entry('Deposited', 1)]);
      await soon(() => run('npx varve status --stage ledger')).toContain('rebuild balances under');
      expect(await balances()).toEqual({ balances: 75, 'balances-v2': 75 });
    },
  );
}
