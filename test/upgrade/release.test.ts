import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { LAYOUT_VERSION } from '../../lib/core/layout.ts';
import { VERSION } from '../../lib/core/version.ts';
import { FORMAT_VERSION } from '../../lib/stores/embedded/sqlite/schema.ts';
import { fixturePath } from './fixture-file.ts';

/** Add a row for each version, and never change that of a released one. */
const RELEASES = {
  '0.2.0': { format: 11, layout: 7 },
  '0.3.0': { format: 12, layout: 8 },
  '0.4.0': { format: 13, layout: 9 },
  '0.5.0': { format: 14, layout: 10 },
  '0.6.0': { format: 15, layout: 11 },
  '0.7.0': { format: 15, layout: 11 },
  '0.8.0': { format: 15, layout: 12 },
  '0.9.0': { format: 15, layout: 12 },
  '0.10.0': { format: 16, layout: 13 },
  '0.11.0': { format: 17, layout: 14 },
  '0.12.0': { format: 18, layout: 14 },
  '0.13.0': { format: 19, layout: 14 },
};

const read = (name) => readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8');

test('a version has one folder format and one table layout', () => {
  expect(
    { format: FORMAT_VERSION, layout: LAYOUT_VERSION },
    'a new format or layout needs a new version; see Releasing in CONTRIBUTING.md',
  ).toEqual(RELEASES[VERSION]);
  expect(JSON.parse(read('package-lock.json')).version).toBe(VERSION);
});

test.for(Object.entries(RELEASES))(
  'release %# has its fixtures, and the changelog names their formats',
  ([version, { format, layout }]) => {
    const sections = read('CHANGELOG.md').split('\n## ');
    expect(sections.find((text) => text.startsWith(version))).toContain(
      `Folder format ${format}, table layout ${layout}.`,
    );
    for (const name of [`folder-format-${format}`, `aws-layout-${layout}`])
      expect(existsSync(fixturePath(name)), name).toBe(true);
  },
);

test('the workflow runs every lane of .ci/run, and the full run on a schedule', () => {
  const { on, env, jobs } = parse(read('.github/workflows/ci.yml'));
  const [, lanes] = /^lanes=\((.+)\)$/m.exec(read('.ci/run'));

  expect(jobs.lane.strategy.matrix.lane).toEqual(lanes.split(' '));
  expect(jobs.lane.steps.at(-2).run).toMatch(/^bash \.ci\/run \$\{\{ matrix\.lane \}\}$/);
  expect(jobs.checks).toMatchObject({ needs: 'lane', if: 'always()' });
  expect(jobs.checks.steps.at(-1).run).toContain('test/suites/check-reports.ts');
  expect(on.schedule).toHaveLength(1);
  expect(env.VARVE_TEST_FULL).toContain("'schedule') && '1' || ''");
});
