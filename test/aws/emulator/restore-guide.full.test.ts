/**
 * Runs the manual's own commands on a deployed stage, on an emulator that enforces IAM. The tests form one story.
 * The emulator restores only the present, so damage follows the copy. Instead of waiting for ten minutes, the tests
 * move the old table's record of maintenance back.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { Lambda } from '@aws-sdk/client-lambda';
import { S3 } from '@aws-sdk/client-s3';
import { beforeAll, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { signedFetch } from '../../../lib/client/aws.ts';
import { connect } from '../../../lib/client/connect.ts';
import { LAYOUT_VERSION } from '../../../lib/core/layout.ts';
import { streamId } from '../../../lib/core/log/ids.ts';
import { emptyBucket } from '../../../lib/deploy/stage/empty-bucket.ts';
import { settingsOf } from '../../../lib/deploy/stages-file.ts';
import { chunkPrefix } from '../../../lib/stores/format/object-key.ts';
import { decodeUptime, encodeUptime } from '../../../lib/stores/format/stored-uptime.ts';
import { ownerOf } from '../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { functionUrlOn } from '../../e2e/deployed/stage.ts';
import { guideBlock } from '../../support/guide-block.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { openShell, type Shell } from './operator-shell.ts';

const guide = (title: string): string => guideBlock('docs/restore.md', title);
const drill = guideBlock('docs/reference/restoring.md', 'drill');
const REPAIR = guide('repair');
const NAMED_REPAIR = `${REPAIR} --replaces "$SOURCE"`;
/** The point has whole seconds, and must follow the last write. */
const POINT_IS_NOW = 'sleep 1; RESTORE_POINT=$(date -u +%Y-%m-%dT%H:%M:%SZ)';
/** Leaves ten seconds of the wait. */
const IDLE_MS = 590_000;

const folder = temporaryFolder();
const accepted: string[] = [];
let endpoint: string;
let shell: Shell;
let dynamodb: DynamoDB;
let lambda: Lambda;
let s3: S3;

beforeAll(async () => {
  const emulator = await startEmulator({ auth: true });
  endpoint = emulator.url;
  dynamodb = new DynamoDB(ownerOf(endpoint));
  lambda = new Lambda(ownerOf(endpoint));
  s3 = new S3({ ...ownerOf(endpoint), forcePathStyle: true });
  return async () => {
    await emulator.stop();
    folder[Symbol.dispose]();
  };
}, 300_000);

beforeAll(async () => {
  shell = await openShell(endpoint, folder.path);
  await createStage('prod');
}, 600_000);

/** Returns the output of the last script. */
async function succeed(...scripts: string[]): Promise<string> {
  let last = '';
  for (const script of scripts) {
    const { code, output } = await shell(script);
    expect(code, `${script}\n${output}`).toBe(0);
    last = output;
  }
  return last;
}

const variable = (name: string): Promise<string> => succeed(`printf %s "$${name}"`);
const functionName = async (name: string): Promise<string> =>
  `varve-${await variable('STAGE')}-${name}`;

function writeStages(servingTable: string): void {
  const settings = {
    ...settingsOf({ stage: 'local' }),
    undelete_days: 35,
    serving_table: servingTable,
  };
  writeFileSync(join(folder.path, 'stages.yml'), stringify({ default: settings }));
}

async function createStage(stage: string): Promise<void> {
  writeStages('');
  await succeed(`STAGE=${stage}`, guide('deploy'));
  // The emulator's CloudFormation ignores this property of the template's table.
  await setRecovery(`varve-${stage}`, true);
  await maintain();
}

async function setRecovery(TableName: string, PointInTimeRecoveryEnabled: boolean): Promise<void> {
  await dynamodb.updateContinuousBackups({
    TableName,
    PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled },
  });
}

async function maintain(): Promise<void> {
  const { FunctionError } = await lambda.invoke({ FunctionName: await functionName('maintain') });
  expect(FunctionError).toBeUndefined();
}

async function orders() {
  const { FunctionUrl } = await lambda.getFunctionUrlConfig({
    FunctionName: await functionName('api'),
  });
  const url = functionUrlOn(endpoint, FunctionUrl);
  return connect({ url, fetch: signedFetch(ownerOf(endpoint)) }).stream('orders');
}

async function publish(count: number): Promise<void> {
  const stream = await orders();
  for (let index = 0; index < count; index++) {
    const text = `order ${accepted.length}`;
    await stream.publish({ text }, { create: true });
    accepted.push(text);
  }
}

async function expectEveryMessage(): Promise<void> {
  const messages = await Array.fromAsync((await orders()).read());
  expect(messages.map((message) => message.text())).toEqual(accepted);
}

/** Steps 5 and 6. */
async function serveNewTable(): Promise<void> {
  writeStages(await variable('TABLE'));
  await succeed(guide('deploy'), guide('start'));
  await maintain();
  await succeed('[ "$(api_variable VARVE_TABLE)" = "$TABLE" ]');
}

async function skipMostOfTheWait(): Promise<void> {
  const TableName = await variable('SOURCE');
  const { Item } = await dynamodb.getItem({
    TableName,
    Key: { k: { S: 'Layout' }, s: { S: 'uptime' } },
  });
  const record = encodeUptime({ ...decodeUptime(Item.d.S), seenMs: Date.now() - IDLE_MS });
  await dynamodb.putItem({ TableName, Item: { ...Item, d: { S: record } } });
}

async function setLayout(TableName: string, layout: number): Promise<void> {
  await dynamodb.updateItem({
    TableName,
    Key: { k: { S: 'Layout' }, s: { S: 'version' } },
    UpdateExpression: 'SET v = :v',
    ExpressionAttributeValues: { ':v': { N: `${layout}` } },
  });
}

async function deleteTable(TableName: string): Promise<void> {
  await dynamodb.updateTable({ TableName, DeletionProtectionEnabled: false });
  await dynamodb.deleteTable({ TableName });
}

/** As the maintenance of a damaged table would. */
const deleteChunks = (): Promise<string> =>
  succeed(`aws s3 rm "s3://$BUCKET" --recursive --exclude 'replaced/*'`);

async function versionsIn(Bucket: string): Promise<unknown> {
  const { Versions, DeleteMarkers } = await s3.listObjectVersions({ Bucket });
  return { Versions, DeleteMarkers };
}

async function everything(): Promise<unknown[]> {
  const { TableNames } = await dynamodb.listTables({});
  const { Buckets } = await s3.listBuckets({});
  return await Promise.all([
    ...TableNames.map(async (TableName) => (await dynamodb.scan({ TableName })).Items),
    ...Buckets.map(({ Name }) => versionsIn(Name)),
  ]);
}

async function expectRefusal(script: string, fix: string): Promise<void> {
  const before = await everything();
  expect(await shell(script)).toEqual({ code: 2, output: expect.stringContaining(fix) });
  expect(await everything()).toEqual(before);
}

test('FD15 FD16: a restore stops at a wrong bucket and at a table that was never upgraded, and then loses nothing', async () => {
  await publish(5);
  await succeed(guide('find'), guide('stop'));
  await setLayout('varve-prod', 10);
  await succeed(POINT_IS_NOW, guide('restore'), guide('protect'));
  await deleteChunks();

  await s3.createBucket({ Bucket: 'another-stage' });
  await expectRefusal(
    `(BUCKET=another-stage; ${REPAIR})`,
    `belongs to the bucket ${await variable('BUCKET')}`,
  );
  await expectRefusal(REPAIR, 'add --replaces varve-prod ');

  await skipMostOfTheWait();
  expect(await succeed(NAMED_REPAIR)).toMatch(
    /took over from table varve-prod,.*removed 5 delete/s,
  );
  // Stands for `varve upgrade` and its wait, which the deployment would ask for.
  await setLayout(await variable('TABLE'), LAYOUT_VERSION);
  await serveNewTable();
  await expectEveryMessage();
  expect(await succeed('npx varve upgrade --table "$TABLE" --status')).toContain(
    `has layout ${LAYOUT_VERSION}`,
  );
});

test('FD13 FD18: a drill leaves the bucket, the list of tables and the stage as they were', async () => {
  await publish(20);
  await maintain();
  await succeed(guide('find'), 'sleep 1');
  // A drill gets the table of five minutes ago, or of the second in which its recovery began.
  for (const isEnabled of [false, true]) await setRecovery(await variable('SOURCE'), isEnabled);
  const bucket = await variable('BUCKET');
  const state = async () => [await versionsIn(bucket), (await dynamodb.listTables({})).TableNames];
  const before = await state();

  expect(await succeed(drill)).toMatch(
    /took nothing over.*warning: .*has not taken over.*25 messages/s,
  );
  expect(await state()).toEqual(before);
  await expectEveryMessage();
});

test('FD14 FD16: a second restore stops at the wrong source table, and then loses nothing', async () => {
  await publish(20);
  await succeed(guide('find'), guide('stop'), POINT_IS_NOW);
  const source = await variable('SOURCE');
  expect(await succeed(drill), 'a drill on a stopped stage').toContain('took nothing over');

  await succeed(`(SOURCE=varve-prod; ${guide('restore')})`);
  await expectRefusal(REPAIR, `served at the restore point, which is ${source}`);
  await deleteTable(await variable('TABLE'));

  await succeed(guide('restore'), guide('protect'));
  await deleteChunks();
  await skipMostOfTheWait();
  expect(await succeed(REPAIR)).toContain(`took over from table ${source}, which now refuses`);
  await serveNewTable();
  await expectEveryMessage();
});

test('FD19: a deployment refuses a serving table that does not exist', async () => {
  writeStages('varve-prod.mistyped');
  expect(await shell(guide('deploy'))).toEqual({
    code: 1,
    output: expect.stringContaining('check the stage setting serving_table'),
  });
  await expectEveryMessage();
});

test("FD19: a deleted table is restored from its backup, also without the stack's own table", async () => {
  await publish(5);
  const TableName = await variable('TABLE');
  // The emulator makes no backup of a deleted table, and lists this one as if it had.
  await dynamodb.createBackup({ TableName, BackupName: 'DeletedTableBackup' });
  await deleteTable(TableName);
  await deleteTable('varve-prod');

  await succeed(...['find', 'stop', 'find-backup', 'restore-backup', 'protect'].map(guide));
  await expectRefusal(REPAIR, `add --replaces ${TableName}`);
  await succeed(NAMED_REPAIR);
  await serveNewTable();
  await expectEveryMessage();
});

test('FD15: another stage recovers every message from a replica and a backup', async () => {
  await publish(5);
  const TableName = await variable('TABLE');
  const { BackupDetails } = await dynamodb.createBackup({ TableName, BackupName: 'copied' });
  await succeed(POINT_IS_NOW);
  await (await orders()).publish({ text: 'after the backup' });
  await s3.createBucket({ Bucket: 'replica' });
  await succeed('aws s3 sync "s3://$BUCKET" s3://replica');
  await deleteTable(TableName);
  await emptyBucket(s3, { Bucket: await variable('BUCKET') }, 'versioned');

  await createStage('recovery');
  await succeed(
    guide('find'),
    guide('stop'),
    `REPLICA=replica SOURCE=${TableName} BACKUP=${BackupDetails.BackupArn}`,
    guideBlock('docs/reference/disaster-recovery.md', 'copy-replica'),
    guide('restore-backup'),
    guide('protect'),
    NAMED_REPAIR,
  );
  await serveNewTable();
  await publish(1);
  await expectEveryMessage();
});

test('FD11: removing the orphans lets an audit pass, and keeps every message', async () => {
  const audit = 'npx varve audit --store aws --bucket "$BUCKET" --table "$TABLE"';
  const Key = `${chunkPrefix(streamId('a'.repeat(32)))}01${'0'.repeat(24)}`;
  await s3.putObject({ Bucket: await variable('BUCKET'), Key, Body: 'of a lost stream' });
  expect(await shell(audit)).toEqual({ code: 1, output: expect.stringContaining('1 orphan') });

  await succeed(guideBlock('docs/reference/restoring.md', 'remove-orphans'), audit);
  await expectEveryMessage();
});
