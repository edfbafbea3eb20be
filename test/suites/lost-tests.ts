/** Finds the test files and tests that no suite ran, from Vitest's JSON reports. */

interface TestResult {
  readonly fullName: string;
  readonly status: string;
}

export interface FileResult {
  /** Relative to the repository. */
  readonly name: string;
  readonly assertionResults: readonly TestResult[];
}

export function lostTests(
  files: readonly string[],
  results: readonly FileResult[],
  { isFull }: { readonly isFull: boolean },
): string[] {
  const byFile = Map.groupBy(results, ({ name }) => name);
  return files.flatMap((file) => {
    if (!isFull && file.endsWith('.full.test.ts')) return [];
    const runs = byFile.get(file);
    if (runs === undefined) return [`${file}: no suite includes this file`];
    return skippedByAll(runs).map(({ fullName }) => `${file}: every suite skips "${fullName}"`);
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
