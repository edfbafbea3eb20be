/** The files of the serverless stack. The commands run osls on a temporary copy, since the package may be read-only. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { Deployment } from './deployment.ts';

/** The clone, or the package's build folder, which has the same layout. */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BUILDER = join(ROOT, 'scripts/build-functions.ts');
const PLUGIN = fileURLToPath(new URL('./deploy-plugin.ts', import.meta.url));

export const IS_CLONE = existsSync(BUILDER);
export const OSLS_QUIET = { SLS_TELEMETRY_DISABLED: '1', SLS_NOTIFICATIONS_MODE: 'off' };

/** Writes the bundles to `dist` in the stack's folder. The package contains them. */
export function buildInClone(folder = ROOT): void {
  if (IS_CLONE) execFileSync(process.execPath, [BUILDER, join(folder, 'dist')]);
}

/** The copy has the deployment already resolved, and takes the plugin from here. */
export async function withStack<Result>(
  deployment: Deployment,
  use: (folder: string) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), 'varve-deploy-'));
  const writeModule = (name: string, value: string): void =>
    writeFileSync(join(folder, 'infra', name), `module.exports = ${value};\n`);
  try {
    const filter = (path: string): boolean => !/infra[/\\]\w+\.cjs$/.test(path);
    for (const name of ['serverless.yml', 'infra', ...(IS_CLONE ? [] : ['dist'])])
      cpSync(join(ROOT, name), join(folder, name), { recursive: true, filter });
    writeModule('settings.cjs', JSON.stringify(deployment));
    writeModule('plugin.cjs', `require(${JSON.stringify(PLUGIN)}).DeployPlugin`);
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
