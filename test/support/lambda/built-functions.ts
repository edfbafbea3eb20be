/** The function bundles with an in-memory store, built once per process. */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildFunctions } from '../../../scripts/build-functions.ts';

const MEMORY_STORE = fileURLToPath(new URL('memory-function-store.ts', import.meta.url));

export interface BuiltFunctions {
  readonly folder: string;
  /** Loads a bundle as the runtime does. The module is cached. */
  load(name: 'api' | 'deliver' | 'maintain'): Record<string, unknown>;
  /** Loads another instance, which shares no memory with the others. */
  start(name: 'api' | 'deliver' | 'maintain' | 'push'): Record<string, unknown>;
}

let built: Promise<BuiltFunctions> | undefined;

export function builtFunctions(): Promise<BuiltFunctions> {
  built ??= build();
  return built;
}

async function build(): Promise<BuiltFunctions> {
  const outdir = mkdtempSync(join(tmpdir(), 'varve-functions-'));
  process.once('exit', () => rmSync(outdir, { recursive: true, force: true }));
  // Vitest ends its workers with this signal, which would skip the listener above.
  process.once('SIGTERM', () => process.exit());
  await buildFunctions({ outdir, store: MEMORY_STORE });
  const require = createRequire(import.meta.url);
  let instances = 0;
  return {
    folder: outdir,
    load: (name) => require(join(outdir, `${name}.js`)),
    start(name) {
      const copy = join(outdir, `${name}-${instances++}.cjs`);
      copyFileSync(join(outdir, `${name}.cjs`), copy);
      return require(copy);
    },
  };
}
