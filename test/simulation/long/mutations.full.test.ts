/** An oracle invariant or one of the program's own assertions must detect each mutation. */

import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { MUTATIONS } from '../mutations/mutations.ts';
import { simulate } from '../run-program.ts';

/** A seed that detects each mutation. Only the full run replaces a stale or missing one in the file. */
const SEEDS_FILE = new URL('../mutations/seeds.json', import.meta.url);
const seeds = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));

test.concurrent.each(MUTATIONS)(
  '$scenario detects a program that $what: $name',
  async (mutation) => {
    const { name, scenario, seedsMax, limits = 'small' } = mutation;
    const seed = seeds[name];
    const run = (...range: readonly string[]) =>
      simulate('--mutation', name, '--scenario', scenario, '--limits', limits, ...range);
    const known = seed === undefined ? undefined : await run('--from', `${seed}`, '--seeds', '1');
    // After a change to the program, the pinned seed may no longer detect the mutation.
    const { code, output } = known?.code === 1 ? known : await run('--seeds', `${seedsMax}`);

    expect(output).toMatch(
      new RegExp(`npm run sim -- .* --scenario ${scenario} --mutation ${name}( --limits real)?\n$`),
    );
    // A patch that refers to a removed symbol also fails, but proves nothing.
    expect(output).not.toMatch(/is not defined|is not a function|ValidationException/);
    expect(code).toBe(1);
    if (known?.code === 1) return;
    const found = /--from (\d+)/.exec(output)[1];
    const unpatched = await simulate(
      '--scenario',
      scenario,
      '--limits',
      limits,
      '--from',
      found,
      '--seeds',
      '1',
    );
    expect(unpatched.code, unpatched.output).toBe(0);
    seeds[name] = Number(found);
    if (IS_FULL)
      writeFileSync(SEEDS_FILE, `${JSON.stringify(seeds, Object.keys(seeds).sort(), 2)}\n`);
  },
);
