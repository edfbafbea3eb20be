/** Finds the test files and tests that no suite ran, from Vitest's JSON reports. */
import { matchesGlob } from 'node:path';
import { TURN_TAGS } from './turns.ts';

interface TestResult {
  readonly fullName: string;
  readonly status: string;
  readonly tags: readonly string[];
}

export interface FileResult {
  /** Relative to the repository. */
  readonly name: string;
  readonly assertionResults: readonly TestResult[];
}

/** Only `npm run test:full` must run every test of these files. */
const SAMPLED_FILES = [
  'test/aws/emulator/{filtered-history,killed-push}.test.ts',
  'test/e2e/package/{install,other-languages}.test.ts',
  'test/e2e/runtimes/runtimes.test.ts',
];

export function lostTests(
  files: readonly string[],
  results: readonly FileResult[],
  { isFull }: { readonly isFull: boolean },
): string[] {
  const byFile = Map.groupBy(results, ({ name }) => name);
  return files.flatMap((file) => {
    const runs = byFile.get(file);
    if (runs === undefined) return [`${file}: no suite includes this file`];
    if (!isFull && SAMPLED_FILES.some((glob) => matchesGlob(file, glob))) return [];
    return skippedByAll(runs)
      .filter(({ tags }) => isFull || !TURN_TAGS.some(({ name }) => tags.includes(name)))
      .map(({ fullName }) => `${file}: every suite skips "${fullName}"`);
  });
}

/** Tests are identified by position, because titles can repeat or contain generated values. */
function skippedByAll(runs: readonly FileResult[]): TestResult[] {
  const tests = runs.flatMap(({ assertionResults }) => [...assertionResults.entries()]);
  const skipped = new Map(tests);
  for (const [index, { status }] of tests)
    if (status === 'passed' || status === 'failed') skipped.delete(index);
  return [...skipped.values()];
}
