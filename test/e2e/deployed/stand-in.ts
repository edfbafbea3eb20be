/** Runs the API bundle on a simulated streaming runtime in a child process, against the emulator's S3 and DynamoDB. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { ownerEnvironment } from '../../../scripts/local/deploy.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

export interface StandIn {
  readonly url: string;
  stop(): Promise<void>;
}

export async function startStandIn(endpoint: string): Promise<StandIn> {
  const store = await createAwsStore();
  const child = spawn(
    process.execPath,
    ['--no-warnings', 'test/support/lambda/lambda-runtime.ts', 'dist/api.js', 'url'],
    {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {
        ...ownerEnvironment(endpoint),
        VARVE_BUCKET: store.bucket,
        VARVE_TABLE: store.table,
      },
    },
  );
  const gone = once(child, 'exit');
  const stop = async () => {
    child.kill();
    await gone;
    await store.drop();
  };
  for await (const line of createInterface(child.stdout)) {
    const [, url] = /^listens on (.*)$/.exec(line) ?? [];
    // Discards later output: errors that the tests provoke.
    child.stdout.resume();
    if (url !== undefined) return { url, stop };
    process.stderr.write(`${line}\n`);
  }
  await stop();
  throw new Error('the stand-in does not start');
}
