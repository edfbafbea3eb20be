/** An operator's shell with version 2 of the AWS CLI, in which every command goes to one emulator. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { ownerEnvironment } from '../../../scripts/local/deploy.ts';
import { ROOT, run } from '../../../scripts/local/tools.ts';

const CLI_VERSION = '2.36.47';

/** Keeps variables and functions from one script to the next, and runs this clone as `npx varve`. */
const PRELUDE = `exec 2>&1
npx() { shift; "$NODE" "$CLONE/lib/cli/varve.ts" "$@"; }
if [ -e state ]; then . ./state; fi
trap '{ export -p; declare -f; } > state' EXIT
set -ae
`;

export type Shell = (script: string) => Promise<{ code: number; output: string }>;

/** Returns the folder of its program. */
async function installCli(): Promise<string> {
  const folder = join(ROOT, 'node_modules', '.cache', `awscli-${CLI_VERSION}`);
  const complete = join(folder, 'complete');
  if (!existsSync(complete)) {
    rmSync(folder, { recursive: true, force: true });
    await run('micromamba', [
      'create',
      '-y',
      '-p',
      folder,
      '-c',
      'conda-forge',
      `awscli=${CLI_VERSION}`,
    ]);
    writeFileSync(complete, '');
  }
  return join(folder, 'bin');
}

export async function openShell(endpoint: string, folder: string): Promise<Shell> {
  const env = {
    ...ownerEnvironment(endpoint),
    PATH: `${await installCli()}:${process.env['PATH']}`,
    HOME: folder,
    NODE: process.execPath,
    NODE_COMPILE_CACHE: join(folder, 'compiled'),
    CLONE: ROOT,
    SLS_AWS_MONITORING_FREQUENCY: '200',
  };
  return async (script) => {
    const child = spawn('bash', ['-c', PRELUDE + script], {
      cwd: folder,
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
    return { code, output };
  };
}
