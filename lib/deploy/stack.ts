/** The files of the serverless stack. osls runs on a temporary copy of them, since the package may be read-only. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

/** The clone, or the package's build folder, which has the same layout. */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BUILDER = join(ROOT, 'scripts/build-functions.ts');
const PLUGIN = new URL('./deploy-plugin.ts', import.meta.url);

export const IS_CLONE = existsSync(BUILDER);
export const OSLS_QUIET = { SLS_TELEMETRY_DISABLED: '1', SLS_NOTIFICATIONS_MODE: 'off' };

/** The package contains the bundles. */
export function buildInClone(): void {
  if (IS_CLONE) execFileSync(process.execPath, [BUILDER]);
}

export async function withStack<Result>(
  settings: object,
  use: (folder: string) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), 'varve-deploy-'));
  try {
    for (const name of ['serverless.yml', 'infra', 'dist'])
      cpSync(join(ROOT, name), join(folder, name), { recursive: true });
    writeFileSync(join(folder, 'settings.json'), JSON.stringify(settings));
    // osls loads plugins only from the stack's own folder.
    const plugin = `export { DeployPlugin as default } from ${JSON.stringify(PLUGIN)};\n`;
    writeFileSync(join(folder, 'plugin.mjs'), plugin);
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
