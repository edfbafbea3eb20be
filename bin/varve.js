#!/usr/bin/env node
/** Runs the compiled command in an installed package, and the sources in a clone. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import './require-node.js';

const path = (name) => fileURLToPath(new URL(`../${name}`, import.meta.url));

if (!existsSync(path('lib/cli/varve.ts'))) await import('../build/lib/cli/varve.js');
else {
  const { status } = spawnSync(process.execPath, [path('scripts/bootstrap.mjs'), '--light'], {
    stdio: ['ignore', 2, 2],
  });
  if (status !== 0) process.exit(1);
  await import('../lib/cli/varve.ts');
}
