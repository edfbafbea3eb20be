/**
 * Preloaded into the server that writes a fixture. Stops its wall clock, and replaces its connection
 * to AWS with an in-memory table and bucket that are saved to a file on exit.
 */
import { existsSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { env } from 'node:process';
import { loadAws, readFixture, writeFixture } from './fixture-file.ts';

Date.now = () => Number(env.FIXTURE_NOW_MS);

const stored = existsSync(env.FIXTURE_AWS) ? readFixture(env.FIXTURE_AWS) : { files: {} };
const { table, objects } = await loadAws(stored);
objects.watch(({ name, bytes }) => {
  stored.files[name] = bytes;
});
globalThis.fixtureAws = {
  table,
  objects,
  close: () => writeFixture(env.FIXTURE_AWS, { items: table.items(), files: stored.files }),
};

const source = 'export const createAws = () => globalThis.fixtureAws;';
registerHooks({
  load(url, context, next) {
    if (url.endsWith('/create-aws.ts')) return { format: 'module', source, shortCircuit: true };
    const loaded = next(url, context);
    if (!url.endsWith('/aws-small-items.ts')) return loaded;
    // Readers accept parts of any size, and small ones keep the fixture small.
    return {
      ...loaded,
      source: String(loaded.source).replace(/PART_BYTES = \w+/, 'PART_BYTES = 2_000'),
    };
  },
});
