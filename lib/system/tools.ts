/** Finds osls and esbuild. They are too large to be dependencies, so npm installs them into a cache on first use. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { constants, homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import process from 'node:process';
import { printable } from '../core/quote.ts';
import { asFields } from '../wire/fields.ts';

const require = createRequire(import.meta.url);
const versionOf = (name: string): string => require('varve/package.json').devDependencies[name];

export async function osls(): Promise<string> {
  return join(await toolFolder('osls', 'deploying needs osls'), 'bin', 'serverless.js');
}

export async function loadEsbuild(): Promise<unknown> {
  return require(await toolFolder('esbuild', 'running a handler needs esbuild'));
}

/** Prefers a copy that happens to be installed. */
async function toolFolder(name: string, reason: string): Promise<string> {
  try {
    const manifest = require.resolve(`${name}/package.json`);
    if (require(manifest).version === versionOf(name)) return dirname(manifest);
  } catch (error) {
    if (asFields(error)['code'] !== 'MODULE_NOT_FOUND') throw error;
  }
  return await cached(name, versionOf(name), reason);
}

export function cacheFolder(): string {
  const { VARVE_CACHE, XDG_CACHE_HOME } = process.env;
  return resolve(VARVE_CACHE || join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'varve'));
}

/** Returns the folder of the package, which npm installs unless the cache has it. */
export async function cached(name: string, version: string, reason: string): Promise<string> {
  const cache = cacheFolder();
  const folder = join(cache, `${name}-${version}`);
  const installed = join(folder, 'node_modules', name);
  if (existsSync(installed)) return installed;
  process.stderr.write(
    `varve: ${reason}: installing ${name}@${version} with npm into ${printable(folder)}\n`,
  );
  mkdirSync(cache, { recursive: true });
  // Renamed when complete, so that interrupted and concurrent installations are safe.
  const staging = mkdtempSync(`${folder}.partial-`);
  try {
    writeFileSync(
      join(staging, 'package.json'),
      JSON.stringify({ dependencies: { [name]: version } }),
    );
    const args =
      'install --prefix . --no-global --ignore-scripts --no-audit --no-fund --loglevel=error';
    const npm = spawn('npm', args.split(' '), {
      cwd: staging,
      stdio: ['ignore', 'ignore', 2],
      shell: process.platform === 'win32',
    });
    const [code] = await once(npm, 'exit');
    if (code !== 0) throw new Error(`npm could not install ${name}@${version}`);
    renameSync(staging, folder);
  } catch (error) {
    if (!existsSync(installed)) throw error;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return installed;
}

/** Forwards signals to the child and adopts its exit code. */
export async function supervise(child: ChildProcess): Promise<void> {
  // On Windows, Ctrl-C reaches the child too, and `kill` would end it at once.
  for (const name of ['SIGINT', 'SIGTERM'] as const)
    process.on(name, () => process.platform === 'win32' || child.kill(name));
  await once(child, 'exit');
  process.exitCode = child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL'];
}
