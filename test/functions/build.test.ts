/** The function bundles are reproducible, and contain only the code that they need. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Metafile } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildFunctions, FUNCTIONS } from '../../scripts/build-functions.ts';

const outdirs = [1, 2].map(() => mkdtempSync(join(tmpdir(), 'varve-build-')));
let metafile: Metafile;

beforeAll(async () => {
  for (const outdir of outdirs) metafile = await buildFunctions({ outdir });
});
afterAll(() => {
  for (const outdir of outdirs) rmSync(outdir, { recursive: true });
});

const bytes = (outdir: string | undefined, name: string) =>
  readFileSync(join(outdir ?? '', `${name}.cjs`), 'utf8');

test.each(FUNCTIONS)('the %s bundle is reproducible', (name) => {
  expect(bytes(outdirs[0], name)).toBe(bytes(outdirs[1], name));
});

test('the notices have the licences of the bundled libraries, including those of the console', () => {
  const notices = readFileSync(join(outdirs[0], 'NOTICES.txt'), 'utf8');

  for (const name of ['hono', 'zod', 're2js', 'preact', 'uplot', '@aws-sdk/client-s3']) {
    expect(notices).toContain(`\n${name} `);
    expect(notices).toContain(readFileSync(`node_modules/${name}/LICENSE`, 'utf8').trim());
  }
});

test('no bundle contains tests, scripts or the embedded store', () => {
  const inputs = Object.keys(metafile.inputs);

  expect(
    inputs.filter((input) =>
      /^(?:test|scripts)\/|lib\/stores\/embedded\/.*(?:sqlite|writer)/.test(input),
    ),
  ).toEqual([]);
});

test('the OpenAPI document is generated at build time, not at startup', () => {
  const inputs = Object.keys(metafile.inputs);

  expect(
    inputs.filter((input) => /openapi\/(?:json-schemas|problem-responses)/.test(input)),
  ).toEqual([]);
});

/** All of zod, with its locales, is 443 KiB and adds 15 ms to startup. */
test('zod is tree-shaken', () => {
  const [, output] =
    Object.entries(metafile.outputs).find(([file]) => file.endsWith('api.cjs')) ?? [];
  const zod = Object.entries(output?.inputs ?? {}).filter(([input]) => input.includes('/zod/'));
  const size = zod.reduce((sum, [, { bytesInOutput }]) => sum + bytesInOutput, 0);

  expect(size).toBeGreaterThan(0);
  expect(size).toBeLessThan(128 * 1024);
});

test('only the function that validates requests loads zod', () => {
  const loading = Object.entries(metafile.outputs).filter(([, { inputs }]) =>
    Object.keys(inputs).some((input) => input.includes('/zod/')),
  );

  expect(loading.map(([file]) => file.split('/').at(-1))).toEqual(['api.cjs']);
});
