/** Compares each list of a stage's functions with the template, and runs the commands that find them. */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { FUNCTIONS as CHECKED } from '../../lib/deploy/stage/stage.ts';
import { guideBlock } from '../support/guide-block.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const read = (path) => readFileSync(path, 'utf8');
const yaml = (path) => parse(read(path), { logLevel: 'silent' });

const ALWAYS = yaml('infra/functions.yml');
/** With every option enabled. */
const ALL = Object.assign(
  { ...ALWAYS },
  ...globSync('infra/*.yml').map((path) => yaml(path).enabled?.functions),
);
const NAMES = Object.keys(ALL).toSorted();

const listIn = (path, pattern, word = /(?<=[`'])\w+(?=[`'])/g) =>
  new Set(read(path).match(pattern)?.join().match(word));

test.for([
  ['docs/stage.md', /^A deployment is .*/m],
  ['docs/reference/stage-checks.md', /^\| function \|.*|(?<=the optional )`\w+` function/gm],
])('%s names every function of the template', ([path, pattern]) => {
  expect(listIn(path, pattern)).toEqual(new Set(NAMES));
});

test('PU3: push refuses the name of every function but assist, which a released target may have', () => {
  const refused = listIn(
    'lib/protocols/http/push/allowed-targets.ts',
    /(?<=OWN_FUNCTION = .*\(\?:).*/,
    /\w+/g,
  );

  expect(refused).toEqual(new Set(NAMES.filter((name) => name !== 'assist')));
});

test('the build has the bundle of every function', () => {
  const bundles = Object.values(ALL).flatMap((one) => one.package.patterns);
  const built = listIn('scripts/build-functions.ts', /const FUNCTIONS = .*/);

  expect(new Set([...built].map((name) => `dist/${name}.{js,cjs}`))).toEqual(new Set(bundles));
});

test('varve doctor requires the functions that every stage has', () => {
  expect(new Set(CHECKED)).toEqual(new Set(Object.keys(ALWAYS)));
});

/** Stands in for the AWS CLI. A function is a file of variables in `functions`, and its limit a file in `limits`. */
const AWS = `#!/bin/sh
case $2 in
  list-functions)
    IFS="'" read -r _ prefix condition value _ <<END
$6
END
    variable=\${condition##*.Variables.}
    cd functions && grep -lx "\${variable%% *}=$value" "$prefix"* | tr '\\n' '\\t' ;;
  get-function-concurrency) cat "limits/$4" 2> /dev/null || echo None ;;
  put-function-concurrency) echo "$6" > "limits/$4" ;;
  delete-function-concurrency) rm -f "limits/$4" ;;
  *) exit 2 ;;
esac`;

test('the restore procedure stops every function of the stage and no other, and puts their limits back', () => {
  using folder = temporaryFolder();
  const at = (...names) => join(folder.path, ...names);
  for (const name of ['functions', 'limits']) mkdirSync(at(name));
  writeFileSync(at('aws'), AWS, { mode: 0o755 });
  const { environment } = yaml('serverless.yml').provider;
  for (const stage of ['prod', 'prod-eu'])
    for (const name of NAMES) {
      // The parser reads `!Ref Bucket` as its text.
      const variables = Object.entries({ ...environment, ...ALL[name].environment }).map(
        ([key, value]) => `${key}=${value === 'Bucket' ? `${stage}-bucket` : value}`,
      );
      writeFileSync(at('functions', `varve-${stage}-${name}`), variables.join('\n'));
    }
  writeFileSync(at('functions', 'varve-prod-Checkout'), 'VARVE_URL=url');
  writeFileSync(at('limits', 'varve-prod-api'), '50\n');
  const spawnBlock = (title, BUCKET = 'prod-bucket') =>
    spawnSync('sh', ['-c', guideBlock('docs/restore.md', title)], {
      cwd: folder.path,
      env: { PATH: `${folder.path}:${process.env.PATH}`, BUCKET },
      encoding: 'utf8',
    });
  const run = (title, bucket?: string) => spawnBlock(title, bucket).status;
  const limits = () =>
    readdirSync(at('limits')).map((name) => `${name} ${read(at('limits', name))}`);

  expect(run('stop', 'misspelt')).toBe(1);
  expect([run('stop'), run('stop')]).toEqual([0, 0]);
  expect(limits()).toEqual(NAMES.map((name) => `varve-prod-${name} 0\n`));
  expect(run('start')).toBe(0);
  expect(limits()).toEqual(['varve-prod-api 50\n']);

  expect(spawnBlock('start')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('go to the folder'),
  });
  writeFileSync(at('limits', 'varve-prod-api'), '0\n');
  run('stop');
  const { stdout } = spawnBlock('start');
  expect(stdout).toContain('varve-prod-api stays stopped');
  expect(stdout).not.toContain('started varve-prod-api');
});

test('no other page has its own commands to stop the functions', () => {
  const pages = globSync(['*.md', '{docs,infra}/**/*.md']);

  expect(pages.filter((path) => read(path).includes('put-function-concurrency'))).toEqual([
    'docs/restore.md',
  ]);
});
