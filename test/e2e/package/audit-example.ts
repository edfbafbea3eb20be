/** Follows docs/audit-log.md in the project `tarball`, which has the package. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { expect } from 'vitest';
import { ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { queryDuckDb } from '../../support/duckdb.ts';

const UNATTENDED = {
  AWS_EC2_METADATA_DISABLED: 'true',
  CDK_NOTICES: 'false',
  CDK_REQUIRE_APPROVAL: 'never',
  CDK_OUTPUTS_FILE: 'outputs.json',
};

/** The first block in that language of a section. */
function blockOf(at, title: string, language = 'sh'): string {
  const guide = readFileSync(at('tarball/node_modules/varve/docs/audit-log.md'), 'utf8');
  const section = guide.split('\n## ').find((text) => text.startsWith(title));
  return new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'ms').exec(section)[1];
}

async function copyExample(sh, project: string, variables: object) {
  await sh('.', `cp -r tarball/node_modules/varve/examples/audit ${project}`);
  return (command: string) => sh(project, command, variables);
}

export async function followAuditGuide({ at, sh, url }) {
  const project = 'tarball/audit';
  const run = await copyExample(sh, project, { VARVE_URL: url });
  const follow = (title) => run(blockOf(at, title).replace('http://127.0.0.1:4600', url));
  const query = () => queryDuckDb(blockOf(at, 'SQL', 'sql'), at(project));
  const total = (rows) => rows.reduce((sum, [, events]) => sum + events, 0);

  await follow('A stream for each');
  await follow('Pages');
  const lines = readFileSync(at(project, 'events.txt'), 'utf8').trim().split('\n');
  expect(lines.map((line) => Number.parseInt(line, 10))).toEqual(
    Array.from({ length: 2_400 }, (_, index) => 2_399 - index),
  );

  expect(await follow('SQL')).toContain('10000 messages');
  await follow('SQL');
  const rows = await query();
  expect([rows[0], total(rows)]).toEqual([['audit.tenant-0', 2_400, 600], 10_000]);

  await follow('Expiry');
  expect(total(await query())).toBe(10_000);

  await follow('Evidence');
  const folder = at(project, 'archive/data/stream=audit.tenant-0');
  const name = readdirSync(folder, { recursive: true }).find((one) => one.endsWith('.gz'));
  const bytes = readFileSync(join(folder, name));
  bytes[100] ^= 1;
  writeFileSync(join(folder, name), bytes);
  await expect(follow('Evidence')).rejects.toThrow(`changed: data/stream=audit.tenant-0/${name}`);

  await follow('Erasing');
  await follow('Evidence');
  expect(total(await query())).toBe(7_600);

  await run("npx varve publish audit.tenant-1 'not JSON'");
  await follow('SQL');
  expect(total(await query())).toBe(7_601);
}

export async function deployAuditExample({ at, sh, env, emulator }) {
  const project = 'tarball/audit-on-aws';
  const variables = { ...ownerEnvironment(emulator), ...env, ...UNATTENDED };
  const run = await copyExample(sh, project, variables);
  // The project has these packages already.
  await run(blockOf(at, 'On AWS').replace(/^npm install .*\n/, ''));
  const outputs = JSON.parse(readFileSync(at(project, 'outputs.json'), 'utf8')).audit;
  await run('npx varve publish audit.acme --stage audit --create hello');

  const invoke = new InvokeCommand({ FunctionName: outputs.Function });
  const { Payload } = await new LambdaClient(ownerOf(emulator)).send(invoke);
  expect(JSON.parse(Payload.transformToString())).toMatchObject({ streams: 1, complete: true });
  const archive = `npx varve archive ${outputs.Destination}`;
  expect(await run(`${archive} --verify`)).toContain('verified 1 message in 1 file');
  await run('npx varve streams delete audit.acme --stage audit --yes');
  // The emulator's CloudFormation sets no lock.
  expect(await run(`${archive} --erase audit.acme --stage audit --yes`)).toContain('erased 1 file');
  const template = readFileSync(at(project, 'cdk.out/audit.template.json'), 'utf8');
  expect(template).toMatch(/"DefaultRetention": \{\s+"Days": 30,\s+"Mode": "GOVERNANCE"/);
}
