/** An oracle invariant or one of the program's own assertions must detect each mutation. */

import { readFileSync, writeFileSync } from 'node:fs';
import process from 'node:process';
import { expect, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { HARMLESS_MUTATIONS } from '../mutations/harmless-mutations.ts';
import { MUTATIONS } from '../mutations/mutations.ts';
import { changesSince, sample } from '../mutations/sample.ts';
import { simulate } from '../run-program.ts';
import { SEEDS } from './seed-count.ts';

const HARMLESS_SEEDS = Math.ceil(Math.min(SEEDS, 900) / 3);

const base = process.env['VARVE_MUTATIONS_SINCE'];
/** Most changes make the pinned seeds stale, and finding a rarer one again takes minutes. */
const SAMPLED_SEED_MAX = 19;
const isQuick = ({ name }) => (seeds[name] ?? 0) <= SAMPLED_SEED_MAX;
const selected = (mutations) =>
  base ? sample(mutations.filter(isQuick), changesSince(base)) : mutations;

/** A seed that detects each mutation. In the full run and outside CI, a stale one is replaced in the file. */
const SEEDS_FILE = new URL('../mutations/seeds.json', import.meta.url);
const seeds = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));

test.concurrent.each(selected(MUTATIONS))(
  'detects a program that $what: $name',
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
    if (IS_FULL || !process.env['CI'])
      writeFileSync(SEEDS_FILE, `${JSON.stringify(seeds, Object.keys(seeds).sort(), 2)}\n`);
  },
);

test.concurrent.each(selected(HARMLESS_MUTATIONS))(
  '$name is harmless: a program that $what passes because $since',
  async (mutation) => {
    const { name, scenario } = mutation;
    const { code, output } = await simulate(
      '--mutation',
      name,
      '--scenario',
      scenario,
      '--seeds',
      `${HARMLESS_SEEDS}`,
    );

    expect(output).toContain(`${HARMLESS_SEEDS} runs`);
    expect(code).toBe(0);
  },
);
