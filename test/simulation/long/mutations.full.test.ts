/** An oracle invariant or one of the program's own assertions must detect each mutation. */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { MUTATIONS } from '../mutations/mutations.ts';
import { simulate } from '../run-program.ts';
import { SEEDS } from './seed-count.ts';

/** A seed that detects each mutation. A change to the program can make it stale. */
const SEEDS_FILE = 'test/simulation/mutations/seeds.json';
const seeds = JSON.parse(readFileSync(new URL(`../../../${SEEDS_FILE}`, import.meta.url), 'utf8'));
const SHORT_SEARCH = 20;

test.concurrent.each(MUTATIONS)(
  '$scenario detects a program that $what: $name',
  async ({ name, scenario, seedsMax, limits = 'small' }) => {
    const unpatched = ['--scenario', scenario, '--limits', limits];
    const patched = [...unpatched, '--mutation', name];
    const recorded = await simulate(...patched, '--from', `${seeds[name] ?? 0}`, '--seeds', '1');
    const isStale = recorded.code === 0;
    const { code, output } = isStale
      ? await simulate(...patched, '--seeds', `${SHORT_SEARCH}`)
      : recorded;

    if (code === 0)
      expect.fail(
        `no seed is known to detect ${name}; search further, and put the failing seed in ${SEEDS_FILE}:\n` +
          `npm run sim -- ${patched.join(' ')} --from ${SHORT_SEARCH} --seeds ${seedsMax}`,
      );
    expect(output).toMatch(
      new RegExp(`npm run sim -- .* --scenario ${scenario} --mutation ${name}( --limits real)?\n$`),
    );
    // A patch that refers to a removed symbol also fails, but proves nothing.
    expect(output).not.toMatch(/is not defined|is not a function|ValidationException/);
    expect(code).toBe(1);
    // So does a seed that fails without the patch. The sweep covers the first ones.
    const [, seed] = /--from (\d+)/.exec(output);
    if (limits === 'small' && Number(seed) < SEEDS) return;
    const control = await simulate(...unpatched, '--from', seed, '--seeds', '1');
    expect(control.code, control.output).toBe(0);
  },
);
