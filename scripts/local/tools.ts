/** Runs external programs, and installs pinned Python tools into virtual environments on first use. */
import { type SpawnOptions, spawn } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { IS_CLONE } from '../../lib/deploy/stack.ts';
import { cacheFolder } from '../../lib/system/tools.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** An installed package may be read-only. */
const CACHE = IS_CLONE ? join(ROOT, 'node_modules', '.cache') : cacheFolder();

/** Runs a program silently and waits for it to exit. On failure the error includes its output. */
export async function run(
  command: string,
  args: readonly string[],
  options: Pick<SpawnOptions, 'cwd' | 'env' | 'signal'> = {},
): Promise<void> {
  const child = spawn(command, args, { cwd: ROOT, ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  const output: string[] = [];
  child.stdout.on('data', (data) => output.push(String(data)));
  child.stderr.on('data', (data) => output.push(String(data)));
  child.on('error', (error) => output.push(error.message));
  const code = await new Promise((resolve) => child.once('close', resolve));
  options.signal?.throwIfAborted();
  if (code !== 0) throw new Error(`${command} ${args[0]} failed:\n${output.join('').trim()}`);
}

export interface PythonTool {
  /** The name of both the package and its program. */
  readonly name: string;
  readonly version: string;
  /** Further requirements, as pip takes them. */
  readonly extras?: readonly string[];
  /** Installed without their own requirements, which `extras` replaces. */
  readonly bare?: readonly string[];
  /** A virtual environment to use instead of a cached one. It is never deleted. */
  readonly venv?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Returns the path of the tool's program. */
export async function pythonTool(tool: PythonTool): Promise<string> {
  const { name, version, extras = [], bare = [], venv, signal } = tool;
  if (process.platform === 'win32') throw new Error(`Varve cannot run ${name} on Windows; use WSL`);
  const folder = venv || join(CACHE, `${name}-${version}`);
  const program = join(folder, 'bin', name);
  const complete = join(folder, `complete-${version}`);
  const wanted = [...extras, ...bare].join();
  const installed = existsSync(complete) ? readFileSync(complete, 'utf8') : undefined;
  if (venv ? existsSync(program) : installed === wanted) return program;

  // An interrupted installation may have left files.
  if (!venv && installed === undefined) rmSync(folder, { recursive: true, force: true });
  process.stderr.write(`installing ${name} ${version} into ${folder} ...\n`);
  try {
    const versionCheck = 'import sys; sys.exit(sys.version if sys.version_info < (3, 14) else 0)';
    await run('python3', ['-c', versionCheck], { signal });
    if (installed === undefined) await run('python3', ['-m', 'venv', folder], { signal });
  } catch (cause) {
    signal?.throwIfAborted();
    throw new Error(`${name} needs Python 3.14 or newer on PATH as python3, with the venv module`, {
      cause,
    });
  }
  const install = ['install', '--quiet', '--disable-pip-version-check'];
  const pip = join(folder, 'bin', 'pip');
  await run(pip, [...install, `${name}==${version}`, ...extras], { signal });
  if (bare.length > 0) await run(pip, [...install, '--no-deps', ...bare], { signal });
  writeFileSync(complete, wanted);
  return program;
}
