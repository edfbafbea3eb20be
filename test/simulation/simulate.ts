/**
 * `npm run sim`: runs each scenario once per seed and prints progress. Stops at the first failure with the broken
 * invariant, the end of the trace and the command that replays it.
 */
import process from 'node:process';
import { parseArgs } from 'node:util';
import { MUTATIONS } from './mutations/mutations.ts';
import { registerPatches } from './patches.ts';
import { SMALL_LIMITS } from './small-limits.ts';

const USAGE = `npm run sim -- [--seeds N] [--from SEED] [--scenario NAME] [--mutation NAME] [--limits real] [--twice]
`;

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '100' },
      from: { type: 'string', default: '0' },
      scenario: { type: 'string' },
      mutation: { type: 'string' },
      limits: { type: 'string', default: 'small' },
      twice: { type: 'boolean', default: false },
    },
  });
  const { scenario, mutation, limits, twice } = values;
  const [count, from] = [Number(values.seeds), Number(values.from)];
  const mutations = MUTATIONS.filter(({ name }) => name === mutation);
  const isKnown = mutation === undefined || mutations.length === 1;
  if (!isKnown || !Number.isSafeInteger(count) || !Number.isSafeInteger(from)) {
    process.stdout.write(USAGE);
    process.exitCode = 2;
    return;
  }
  registerPatches([
    ...(limits === 'small' ? SMALL_LIMITS : []),
    ...mutations.flatMap(({ patches }) => patches),
  ]);
  // Must be imported after the patches are registered.
  const { runSeeds } = await import('./run-seeds.ts');
  const isPassed = await runSeeds({
    from,
    count,
    twice,
    limits,
    ...(scenario !== undefined && { scenario }),
    ...(mutation !== undefined && { mutation }),
  });
  process.exitCode = isPassed ? 0 : 1;
}

try {
  await main();
} catch (error) {
  process.stdout.write(`${error instanceof Error ? error.stack : error}\n`);
  process.exitCode = 2;
}
