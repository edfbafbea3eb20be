/** A backlog goes to each kind of consumer on default settings, whose batches grow, and each is killed once. */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Lambda } from '@aws-sdk/client-lambda';
import { build } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../lib/client/connect.ts';
import { signedFetch } from '../../../../lib/client/lambda.ts';
import { ownerEnvironment, ownerOf, REGION } from '../../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../../scripts/local/emulator.ts';
import { range } from '../../../support/read/read-steps.ts';
import { startServerProcess } from '../../../support/server-process.ts';
import { temporaryFolder } from '../../../support/temporary-folder.ts';
import { deployOwnStage } from './own-stage.ts';

const PROGRAM = join(import.meta.dirname, 'killed-consumers.ts');
const [EVENTS, KEYS] = [40_000, 500];
const CONSUMERS = ['push', 'work', 'consume'];

const SERVICES = {
  async folder(emulator, folder) {
    const server = await startServerProcess({
      data: join(folder, 'data'),
      environment: {
        ...ownerEnvironment(emulator.url),
        VARVE_PUSH_FUNCTIONS: 'arn:aws:lambda:*:*:function:*',
      },
    });
    onTestFinished(() => server.end());
    return { url: server.url };
  },
  async stage(emulator) {
    const stage = await deployOwnStage(emulator);
    onTestFinished(stage.runSchedules());
    return { url: stage.functionUrl, credentials: stage.client };
  },
};

async function deployHandler(emulator, folder, Variables): Promise<string> {
  await build({
    entryPoints: [PROGRAM],
    bundle: true,
    platform: 'node',
    outfile: join(folder, 'index.js'),
  });
  execFileSync('python3', ['-m', 'zipfile', '-c', 'code.zip', 'index.js'], { cwd: folder });
  const { FunctionArn } = await new Lambda(ownerOf(emulator.url)).createFunction({
    FunctionName: 'handler',
    Runtime: 'nodejs26.x',
    Handler: 'index.handler',
    Role: 'arn:aws:iam::000000000000:role/handler',
    Timeout: 30,
    Environment: { Variables },
    Code: { ZipFile: readFileSync(join(folder, 'code.zip')) },
  });
  return FunctionArn;
}

/** Starts it again after a kill, as a supervisor does. */
function supervise(mode: string, env: object): void {
  const child = spawn(process.execPath, [PROGRAM, mode], { env, stdio: 'inherit' });
  const restart = (_, signal) => signal === 'SIGKILL' && supervise(mode, env);
  child.once('exit', restart);
  onTestFinished(() => void child.kill());
}

test.for(Object.keys(SERVICES))(
  'LR45 S13: on a %s, a handler, four workers and a reader each survive a kill, and keep the order of keys',
  { timeout: 900_000 },
  async (kind) => {
    const [emulator, scratch] = [await startEmulator(), temporaryFolder()];
    onTestFinished(() => emulator.stop().finally(scratch[Symbol.dispose]));
    const folder = scratch.path;
    const { url, credentials } = await SERVICES[kind](emulator, folder);
    const signing = credentials && { fetch: signedFetch({ region: REGION, credentials }) };
    const stream = connect({ url, ...signing }).stream('backlog');
    await stream.declare();
    for (const name of ['pushed', 'workers'])
      await stream.group(name).declare({ start: 'first', ordering: 'key' });
    for (let first = 0; first < EVENTS; first += 2_000)
      await stream.publish(
        range(first, first + 2_000).map((at) => ({ key: `k${at % KEYS}`, json: { at } })),
      );
    for (const name of CONSUMERS) writeFileSync(join(folder, `${name}.ticket`), '');
    const variables = { FOLDER: folder, KILL_AT: String(EVENTS / 2) };
    const env = {
      ...variables,
      VARVE_URL: url,
      ...(credentials && {
        AWS_REGION: REGION,
        AWS_ACCESS_KEY_ID: credentials.accessKeyId,
        AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      }),
    };

    await stream
      .group('pushed')
      .push.set({ function: await deployHandler(emulator, folder, variables) });
    for (const mode of ['work', 'work', 'work', 'work', 'consume']) supervise(mode, env);

    for (const name of CONSUMERS) {
      const log = join(folder, `${name}.log`);
      const handled = () =>
        new Set(
          existsSync(log)
            ? readFileSync(log, 'utf8')
                .match(/\d+(?=\n)/g)
                ?.map(Number)
            : [],
        );
      await expect.poll(() => handled().size, { timeout: 600_000, interval: 500 }).toBe(EVENTS);
      const byKey = (offsets) => Object.groupBy(offsets, (at) => at % KEYS);
      expect(byKey(handled()), name).toEqual(byKey(range(0, EVENTS)));
      expect(existsSync(join(folder, `${name}.ticket`)), `${name} was not killed`).toBe(false);
    }
  },
);
