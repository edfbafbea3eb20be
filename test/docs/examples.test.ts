/** Type-checks every TypeScript example of the manual, as one program. test/e2e/guides.test.ts runs the complete ones. */
import { resolve } from 'node:path';
import { createFileSystemLayer } from 'typescript/fs';
import { API, formatDiagnostics, ModuleKind } from 'typescript/sync';
import { expect, test } from 'vitest';
import { IS_FULL } from '../support/full-run.ts';
import { filesAtTop, filesBelow, readSource } from '../tidy/source-files.ts';

/** The names that a fragment takes from an earlier example, the reader's application or OpenTelemetry. */
const SURROUNDINGS = `
declare const connect: typeof import('varve/client').connect;
declare const varve: import('varve/client').Client;
declare const billing: import('varve/client').Group;
declare const publisher: import('varve/client').Publisher;
declare function charge(...values: unknown[]): Promise<void>;
declare const context: { active(): object; with<T>(context: object, run: () => T): T };
declare const propagation: Record<'inject' | 'extract', (context: object, carrier: object) => object>;
`;

const examples = [
  ...filesAtTop(['.md']),
  ...['docs', 'infra', 'examples'].flatMap((folder) => filesBelow(folder, ['.md'])),
]
  .filter(({ text }) => !text.includes('<!-- Generated'))
  .flatMap(({ path, text }) =>
    [...text.matchAll(/^ *```(?:ts|typescript)\b(?: title="(.+)")?.*\n([\s\S]*?)^ *```/gm)].map(
      ({ 1: title, 2: code, index }) => ({
        title,
        path,
        code,
        line: text.slice(0, index).split('\n').length,
      }),
    ),
  );

test('an example that imports connect has the address, so that it runs as pasted', () => {
  // A file with a title gets VARVE_URL from the command that its page shows.
  const programs = examples.filter(
    ({ title, code }) => !title && /import \{.*\bconnect\b/.test(code),
  );

  expect(programs).not.toEqual([]);
  expect(programs.filter(({ code }) => !code.includes('http://127.0.0.1:4600'))).toEqual([]);
});

test('every TypeScript example compiles', { timeout: 120_000 }, () => {
  // CDK's declarations are slow to load, and the package suite deploys those examples.
  const checked = examples.filter(({ code }) => IS_FULL || !code.includes('aws-cdk-lib'));
  const programs = filesBelow('examples/webhooks', ['.ts']).filter(
    ({ text }) => IS_FULL || !text.includes('aws-cdk-lib'),
  );
  const files = new Map([
    ...programs.map(({ path, text }) => [resolve(path), text]),
    [resolve('docs/surroundings.d.ts'), SURROUNDINGS],
    // The padding gives an error the line number of its page. Files with a title import each other.
    ...checked.map(({ path, title, code, line }) => [
      resolve(title ? `docs/${title}` : `${path}.${line}.mts`),
      '\n'.repeat(line) + code,
    ]),
  ]);
  const paths = Object.entries(JSON.parse(readSource('package.json').text).exports).map(
    ([name, built]) => [
      name.replace('.', 'varve'),
      [resolve(built.replace('build/', '').replace(/\.js$/, '.ts'))],
    ],
  );
  const compilerOptions = {
    strict: true,
    noUncheckedIndexedAccess: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    module: ModuleKind.NodeNext,
    lib: ['lib.esnext.d.ts'],
    types: ['node'],
    paths: Object.fromEntries(paths),
  };
  const rootFiles = [...files.keys()];
  using api = new API();
  const [program] = api.createSnapshot({
    fileSystem: createFileSystemLayer([...files]),
    createPrograms: [{ rootFiles, compilerOptions }],
  }).operation.createdPrograms;

  const errors = [
    ...program.getProgramDiagnostics(),
    ...program.getSyntacticDiagnostics(rootFiles),
    ...program.getSemanticDiagnostics(rootFiles),
    ...program.getGlobalDiagnostics(),
  ];

  expect(formatDiagnostics(errors, program)).toBe('');
});
