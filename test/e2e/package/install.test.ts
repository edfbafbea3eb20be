/** Installs the package outside the clone, as a user would. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { chromium } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { VERSION } from '../../../lib/core/version.ts';
import { ownerEnvironment } from '../../../scripts/local/deploy.ts';
import { installEmulator } from '../../../scripts/local/emulator.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { fullTest } from '../../support/full-test.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { followAnalyticsGuide } from './analytics-example.ts';
import { testArchives } from './archives.ts';
import { deployAuditExample, followAuditGuide } from './audit-example.ts';
import { checkKilledCopy } from './killed-copy.ts';
import {
  changeLedgerSource,
  followLedgerExample,
  LEDGER_CHANGES,
  startLedgerAfterFailure,
} from './ledger-example.ts';
import { testLedgerOnLambda } from './ledger-on-lambda.ts';
import { testOlderNodes } from './older-nodes.ts';
import { testShopExample } from './shop-example.ts';
import { testStartingPages } from './starting-pages.ts';

const folder = temporaryFolder();
const at = (...names) => join(folder.path, ...names);
const tarball = at(`varve-${VERSION}.tgz`);
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(?:npm_(?!config_registry)|NODE$|NODE_ENV|NODE_PATH|VARVE_|AWS_)/.test(name),
    ),
  ),
  // A user has none of the clone's tools.
  PATH: process.env.PATH.split(delimiter)
    .filter((entry) => !entry.includes('node_modules'))
    .join(delimiter),
  VARVE_CACHE: at('cache'),
  npm_config_audit: 'false',
  npm_config_prefer_offline: 'true',
  ROOT,
};

async function sh(project, command, more = {}) {
  const options = { cwd: at(project), env: { ...env, ...more } };
  const { stdout } = await promisify(execFile)(
    'bash',
    ['-eo', 'pipefail', '-c', command],
    options,
  ).catch((cause) => {
    throw new Error(`${cause.message}\n${cause.stdout}`, { cause });
  });
  return stdout.trim();
}

async function install(project, SOURCE) {
  mkdirSync(at(project));
  writeFileSync(at(project, 'package.json'), '{"type": "module"}');
  await sh(project, 'npm install "$SOURCE"', { SOURCE });
}

async function serve(project, command = 'node_modules/.bin/varve', ...flags) {
  const [program, ...args] = command.split(' ');
  const child = spawn(program, [...args, 'serve', '--port', '0', '--data', 'data', ...flags], {
    cwd: at(project),
    env,
    detached: true,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
  const closed = once(child, 'close');
  onTestFinished(async () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid);
    await closed;
  });
  await Promise.race([once(child.stdout, 'data'), closed]);
  expect(output).toContain('listens on');
  return { url: /listens on (\S+)/.exec(output)[1] };
}

beforeAll(async () => {
  await sh('.', 'cd "$ROOT"; npm pack --silent --pack-destination "$OLDPWD"');
  await install('tarball', tarball);
  return () => folder[Symbol.dispose]();
});

async function checkInstallation(project) {
  expect(readdirSync(at(project, 'node_modules/varve/test'))).toEqual(['README.md']);
  const { url } = await serve(project, 'npx --no-install varve');
  writeFileSync(
    at(project, 'app.js'),
    `import { connect, Nack, ClientError } from 'varve/client';
    const varve = connect({ url: '${url}' });
    await varve.publisher({ stream: 's', create: true }).publish({ text: 'hello' });
    await Promise.all(Array.from({ length: 20 }, () => varve.service.health()));
    const error = await varve.stream('nope').describe().catch((error) => error);
    console.log(error instanceof ClientError, new Nack('no').name);`,
  );
  expect(await sh(project, 'node app.js 2>&1')).toBe('true Nack');
  expect(await sh(project, `node_modules/.bin/varve read s --raw --url ${url}`)).toBe('hello');
}

describe('from a tarball', () => {
  const varve = (command, more) => sh('tarball', `PATH=node_modules/.bin:$PATH; ${command}`, more);

  test('serves and imports', () => checkInstallation('tarball'));

  fullTest('takes under 90 MB without the lock file, with one copy of the SDK core', async () => {
    const kib = Number.parseInt(await sh('tarball', 'du -sk node_modules'), 10);
    const copies = await sh('tarball', 'find node_modules -path "*/@smithy/core/package.json"');

    expect(kib * 1024).toBeLessThan(90_000_000);
    expect(copies).toBe('node_modules/@smithy/core/package.json');
  });

  test('its commands for a server load no AWS SDK', async () => {
    const { url } = await serve('tarball');
    writeFileSync(
      at('tarball/no-sdk.mjs'),
      `import { registerHooks } from 'node:module';
      registerHooks({ resolve(name, context, next) {
        if (/^@(aws-sdk|smithy)\\//.test(name)) throw new Error(name);
        return next(name, context);
      } });`,
    );
    const NODE_OPTIONS = `--import=${at('tarball/no-sdk.mjs')}`;
    const commands = 'varve publish plain hello --create; varve status; varve dev --help';

    expect(await varve(commands, { NODE_OPTIONS, VARVE_URL: url })).toContain('1 stored');
    await expect(varve('node -e "import(\'varve/client/aws\')"', { NODE_OPTIONS })).rejects.toThrow(
      '@aws-sdk/',
    );
  });

  fullTest('CP2: 300,000 events move to four partitions across a SIGKILL', async () => {
    const { url } = await serve('tarball');
    const program = at('tarball/node_modules/.bin/varve');
    await checkKilledCopy({ program, env, url, events: 300_000 });
  });

  test('AR1 AR7 AR8: examples/audit works as its guide says, with DuckDB', async () => {
    const { url } = await serve('tarball');
    await followAuditGuide({ at, sh, url });
  });

  test(
    'IN71 IN72: examples/analytics works as its guide says, with its producers and DuckDB',
    { timeout: 20 * 60_000 },
    () => followAnalyticsGuide({ at, sh, env }),
  );

  test('DV1 S24 S25: examples/ledger works as its guide says', () =>
    followLedgerExample({ at, sh, env }));

  test('DV1 S25: examples/ledger starts its model after the first call has failed', () =>
    startLedgerAfterFailure({ at, sh, env }));

  test.for(LEDGER_CHANGES)(
    'O22: after $change and an event for $key, examples/ledger is exact or held',
    (one) => changeLedgerSource({ at, sh, env }, one),
  );

  describe('on an older Node', () => testOlderNodes({ at, sh, install, serve }));

  test('has licence notices beside each bundle and in each archive, and ships no archive', async () => {
    const built = (...names) => at('tarball/node_modules/varve/build', ...names);
    for (const name of ['dist', 'cdk', 'scripts/local'])
      expect(readFileSync(built(name, 'NOTICES.txt'), 'utf8')).toContain('Apache License');
    expect(readdirSync(built('template'))).toEqual(['template.json']);
    await sh('tarball', 'node_modules/.bin/varve template --out notices');
    const archives = readdirSync(at('tarball/notices')).filter((name) => name.endsWith('.zip'));
    expect(archives.length).toBeGreaterThanOrEqual(5);
    for (const name of archives)
      expect(readFileSync(at('tarball/notices', name)).includes('dist/NOTICES.txt'), name).toBe(
        true,
      );
  });

  test('is clean under publint and attw', async () => {
    const bin = '"$ROOT"/node_modules/.bin';
    expect(await sh('.', `${bin}/publint run --strict varve-*.tgz`)).toContain('All good');
    await sh('.', `${bin}/attw --profile esm-only varve-*.tgz`);
  });

  test('runs every program, and is quiet on a closed pipe', async () => {
    const more = { VARVE_URL: (await serve('tarball')).url };

    expect(await varve('seq 100000 | varve publish numbers --create', more)).toBe('100000 stored');
    expect(await varve('{ varve read numbers --raw | head -1; } 2>&1', more)).toBe('1');
    expect(JSON.parse(await varve('varve smoke --json', more))).toMatchObject({ failed: 0 });
    expect(JSON.parse(await varve('varve cost --json')).varve.usd).toBeGreaterThan(0);
    const { messages } = JSON.parse(await varve('varve backup saved --data data --json'));
    await varve('varve restore saved --data restored');
    expect(messages).toBeGreaterThanOrEqual(100_000);
    expect(JSON.parse(await varve('varve audit --data restored --json'))).toMatchObject({
      messages,
      findings: [],
    });
  });

  fullTest('packages the stack with custom stage settings', async () => {
    await using endpoint = createServer((_, response) => response.writeHead(400).end()).listen(
      0,
      '127.0.0.1',
    );
    await once(endpoint, 'listening');
    await varve(
      'varve deploy --print-stages | sed "s/memory_mb: 1024/memory_mb: 1536/" > stages.yml',
    );
    await varve(
      'varve deploy --stages stages.yml --package out',
      ownerEnvironment(`http://127.0.0.1:${endpoint.address().port}`),
    );

    const template = JSON.parse(
      readFileSync(at('tarball/out/cloudformation-template-update-stack.json')),
    );
    expect(template.Resources.ApiLambdaFunction.Properties.MemorySize).toBe(1536);
    expect(readFileSync(at('tarball/out/api.zip')).includes('dist/api.js')).toBe(true);
  });

  fullTest('compiles the examples against its types and runs them on varve/server', async () => {
    for (const name of ['orders.ts', 'worker.py', 'varve_http.py', 'README.md'])
      cpSync(join(ROOT, 'examples', name), at('tarball', name));
    writeFileSync(
      at('tarball/run.ts'),
      `import { execSync } from 'node:child_process';
      import { startServer } from 'varve/server';
      await using server = await startServer();
      const env = { ...process.env, VARVE_URL: server.url };
      execSync('node orders.js && python3 worker.py --drain', { env, stdio: 'inherit' });`,
    );
    await varve(
      '"$ROOT"/node_modules/.bin/tsc --strict --module nodenext --target es2022 --lib es2022 --typeRoots "$ROOT"/node_modules/@types --types node orders.ts run.ts',
    );

    const output = await varve('node run.js', { VARVE_STORE: 'not inherited' });
    expect(readFileSync(at('tarball/README.md'), 'utf8')).toContain(`\`\`\`\n${output}\n\`\`\``);
  });

  test('runs the client and the console in Chromium without a bundler or any dependency', async () => {
    const loaded = [];
    await using site = createServer(({ url }, response) => {
      if (!url.endsWith('.js')) return response.setHeader('content-type', 'text/html').end();
      loaded.push(url);
      response
        .setHeader('content-type', 'text/javascript')
        .end(readFileSync(at('tarball/node_modules/varve/build/lib', url)));
    }).listen(0, '127.0.0.1');
    await once(site, 'listening');
    const origin = `http://127.0.0.1:${site.address().port}`;
    const { url } = await serve('tarball', undefined, '--cors-origin', origin);
    const executablePath = process.env.CHROMIUM ?? (await sh('.', 'command -v chromium'));
    await using browser = await chromium.launch({
      executablePath,
      args: ['--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    });
    const page = await browser.newPage();
    await page.goto(origin);

    const seen = await page.evaluate(`import('/client/connect.js').then(async ({ connect }) => {
      const varve = connect({ url: '${url}' });
      const publisher = varve.publisher({ stream: 'web', name: 'tab', create: true });
      await publisher.publish({ text: 'stored' });
      await varve.stream('web').update({ maxAge: '1D' });
      const seen = [];
      for await (const message of varve.follow({ stream: 'web' })) {
        if (seen.push(message.text()) === 2) break;
        await publisher.publish({ text: 'live' });
      }
      const group = varve.group({ stream: 'web', name: 'g' });
      await group.declare();
      const stop = new AbortController();
      await group.work(({ offset }) => seen.push(offset) === 4 && stop.abort(), { signal: stop.signal });
      return seen;
    })`);

    expect(seen).toEqual(['stored', 'live', 0, 1]);
    expect(loaded.filter((path) => !/^\/(?:client|wire)\//.test(path))).toEqual([]);

    await page.goto(`${url}/#/streams/web`);
    expect(await page.locator('tbody').textContent()).toContain('stored');
  });
});

describe('the serverless guides', () => {
  /** Inside the project that has the package, so the folder itself starts empty. */
  const project = 'tarball/shop';
  const CDK = { CDK_DISABLE_CLI_TELEMETRY: 'true', CDK_DISABLE_VERSION_CHECK: 'true' };
  let [url, emulator, output, stop] = ['', '', '', () => undefined];
  const run = (command, more) =>
    sh(project, command, { VARVE_URL: url, AWS_EC2_METADATA_DISABLED: 'true', ...more });

  beforeAll(async () => {
    mkdirSync(at(project));
    await sh('tarball', 'npm install --legacy-peer-deps aws-cdk@2.1152.0 cdk-nag@3.1.0');
    // The clone's copies save their installation.
    const tools = ['osls', 'esbuild', 'vitest'].flatMap((name) => [name, `.bin/${name}`]);
    for (const name of [...tools, 'aws-cdk-lib', 'constructs'])
      symlinkSync(join(ROOT, 'node_modules', name), at('tarball/node_modules', name));
    // Only the full run installs the emulator again.
    const MINISTACK_VENV = IS_FULL ? '' : join(await installEmulator(), '../..');
    const child = spawn(at('tarball/node_modules/.bin/varve'), ['local', '--port=0'], {
      cwd: at(project),
      env: { ...env, MINISTACK_VENV },
    });
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (data) => (output += data));
    const closed = once(child, 'close');
    stop = () => child.kill('SIGINT') && closed;
    while (!output.includes('Ctrl-C') && child.exitCode === null)
      await Promise.race([once(child.stdout, 'data'), closed]);
    expect(output).toContain('Ctrl-C');
    [, url, emulator] = /listens on (\S+)\s+emulator +(\S+)/.exec(output);
  });
  afterAll(() => stop());

  describe('the starting pages', () =>
    testStartingPages({
      at,
      sh,
      env: { ...env, ...CDK },
      local: () => ({ url, emulator, output }),
    }));

  describe('examples/ledger', () =>
    testLedgerOnLambda({ at, sh, env: { ...env, ...CDK }, emulator: () => emulator }));

  fullTest('AR9: examples/audit archives to a bucket from its function', () =>
    deployAuditExample({ at, sh, env: { ...env, ...CDK }, emulator }),
  );

  describe('examples/shop', () =>
    testShopExample({ at, sh, env: { ...env, ...CDK }, emulator: () => emulator }));

  describe('the archives', () => testArchives({ at, sh, env: CDK, emulator: () => emulator }));

  if (IS_FULL)
    test('DR3 DR4: varve qualify passes, except for what only AWS can show', {
      timeout: 600_000,
    }, async () => {
      await run('npx varve qualify --yes --out report.json', ownerEnvironment(emulator));
      const text = readFileSync(at(project, 'report.json'), 'utf8');
      const { checks, figures } = JSON.parse(text);
      const named = (status) =>
        checks.filter((one) => one.status === status).map(({ name }) => name);

      const features = [
        'group',
        'express flush',
        'named schedule',
        'idempotency key',
        'fair queue',
        'call of assist',
      ];
      expect(named('passed')).toEqual(
        expect.arrayContaining([...features, 'delay of 90 s', 'audit', 'logs', 'removal']),
      );
      expect(named('not_run')).toEqual(
        expect.arrayContaining(['alarm', 'rollback', 'cold starts', 'scoped role']),
      );
      expect(figures.filter(({ measured }) => !(measured > 0))).toEqual([]);
      expect(text).not.toMatch(/\d{12}|arn:/);
    });

  test('the construct fits an application of several stacks, and passes cdk-nag', async () => {
    cpSync(join(import.meta.dirname, 'cdk-stacks.mjs'), at(project, 'stacks.mjs'));
    const { data, worker, on, off, nagged, warned, noted, errors } = JSON.parse(
      await run('node stacks.mjs'),
    );
    const find = (stack, prefix) =>
      Object.entries(stack).find(([id]) => id.startsWith(prefix))[1].Properties;
    const timeouts = ({ Document }) =>
      JSON.parse(Document['Fn::Join'][1].join('')).queues.flatMap(({ name, push }) =>
        push ? `${name} ${push.timeout ?? 'default'}` : [],
      );

    expect(timeouts(find(data, 'VarveDefinitions'))).toEqual([
      'short default',
      'long 130s',
      'longest 300s',
      'explicit 45s',
      'imported default',
      'plain default',
    ]);
    expect(timeouts(find(worker, 'VarveStageprodDefinitions'))).toEqual(['worker default']);
    expect(warned).toEqual([]);
    expect(noted).toEqual(['Varve', 'Short', 'Longest', 'Explicit', 'Imported', 'Varve', 'Varve']);
    expect(errors.join()).toContain('unknown field "maxLength"');
    expect(nagged.filter((finding) => /Varve|DefaultPolicy/.test(finding))).toEqual([]);
    expect(nagged.join()).toContain('data/Short/');
    expect(find(worker, 'BothServiceRoleVarveScopes').Value).toBe(
      'write:*/eu%2Forders write:*/logs.* read:*/jobs',
    );
    const Resource = { 'Fn::Join': ['', expect.arrayContaining([':function:varve-prod-scoped'])] };
    expect(find(worker, 'BothServiceRoleDefaultPolicy').PolicyDocument.Statement).toMatchObject([
      { Action: 'lambda:InvokeFunctionUrl', Resource },
      {
        Action: 'lambda:InvokeFunction',
        Resource,
        Condition: { Bool: { 'lambda:InvokedViaFunctionUrl': 'true' } },
      },
    ]);
    expect(find(data, 'VarveStackScopedLambdaFunction').Environment.Variables).toMatchObject({
      VARVE_INSECURE: 'false',
      VARVE_ROLES_PATH: expect.anything(),
    });
    const tables = [data, on, off].map((stack) => find(stack, 'VarveDefinitions').Table);
    expect(tables.map(({ Protected }) => Protected)).toEqual(['true', 'true', 'false']);
    expect(JSON.stringify(find(on, 'VarveApplyDefinitionsServiceRoleDefaultPolicy'))).toMatch(
      /kms:Decrypt.*:key\/a/,
    );
    expect(tables[2].Revision).not.toBe(tables[0].Revision);
    expect(find(data, 'VarveStackTable')).not.toHaveProperty('DeletionProtectionEnabled');
    // The ids of 0.2.0. With others, an update would replace these resources.
    expect(Object.keys(data)).toEqual(
      expect.arrayContaining([
        'VarveStackTable04640444',
        'VarveStackBucketA3F3C73C',
        'VarveApplyDefinitionsBCD6E82B',
        'VarveDefinitionsB0E41D05',
        'VarvePushTargetsB9860103',
      ]),
    );
  });

  if (IS_FULL)
    test('the properties keep their released types', async () => {
      writeFileSync(
        at(project, 'types.mts'),
        `import type { Definitions, Fields, VarveProps } from 'varve/cdk';
      const definitions: Definitions = { queues: [{ name: 'q' }] };
      const props: VarveProps = { stage: 'prod', definitions };
      export const of = (section: string): readonly Fields[] | undefined => props.definitions?.[section];`,
      );
      const flags = '--noEmit --strict --skipLibCheck --module nodenext';
      expect(await run(`"$ROOT"/node_modules/.bin/tsc ${flags} types.mts`)).toBe('');
    });

  test('the construct explains wrong properties, and keeps the data of a production stack', async () => {
    writeFileSync(
      at(project, 'props.mjs'),
      `import { App, Stack, assertions } from 'aws-cdk-lib';
      import { Varve } from 'varve/cdk';
      const add = (props) => new Varve(new Stack(new App(), 's'), 'Varve', { stage: 'prod', ...props });
      const errors = [
        () => add({ stage: 'Prod' }),
        () => add({ parameters: { Memory: 1 } }),
        () => add({ parameters: { TlsOnly: 'yes' } }),
        () => add({ parameters: { PushMemoryMb: 128 } }),
        () => add({ parameters: { TableReadUnits: 4 } }),
        () => add().push({ queue: 'emails' }, {}),
      ].map((use) => { try { use(); } catch ({ message }) { return message; } });
      const template = assertions.Template.fromStack(Stack.of(add({ parameters: { MemoryMb: 2048, TableReadUnits: 4, TableWriteUnits: 9 } })));
      const jwt = assertions.Template.fromStack(Stack.of(add({ template: 'jwt' }))).toJSON().Resources;
      console.log(JSON.stringify({ errors, jwt, ...template.toJSON() }));`,
    );
    await run(
      `../node_modules/.bin/varve template --out jwt; sed -i 's/"AWS_IAM"/"NONE"/g' jwt/template.json`,
    );
    const { errors, jwt, Parameters, Resources } = JSON.parse(await run('node props.mjs'));
    const functions = Object.values(Resources).filter(
      ({ Type }) => Type === 'AWS::Lambda::Function',
    );
    expect(functions.map(({ Properties }) => Properties.Runtime)).toEqual(
      Array(7).fill('nodejs26.x'),
    );
    expect(jwt.VarveStackTable04640444.Properties).not.toHaveProperty('DeletionProtectionEnabled');
    expect(jwt.VarveDefinitionsB0E41D05.Properties).toMatchObject({
      Document: '{}',
      Table: { Protected: 'true' },
    });

    expect(errors).toEqual(
      [
        'stage must match',
        'parameters.Memory is not',
        'parameters.TlsOnly must',
        'parameters.PushMemoryMb must be a whole number from 256',
        'TableWriteUnits both',
        'to definitions.queues',
      ].map((text) => expect.stringContaining(text)),
    );
    expect(jwt.VarveStackTable04640444.Properties.BillingMode).toBe('PAY_PER_REQUEST');
    const { ProvisionedThroughput } = Resources.VarveStackTable04640444.Properties;
    expect(ProvisionedThroughput).toEqual({ ReadCapacityUnits: 4, WriteCapacityUnits: 9 });
    expect(Object.keys(Parameters)).toEqual(['BootstrapVersion']);
    expect(Object.values(Resources)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ Type: 'AWS::S3::BucketPolicy' }),
        expect.objectContaining({
          Type: 'AWS::S3::Bucket',
          Properties: expect.objectContaining({ VersioningConfiguration: { Status: 'Enabled' } }),
          DeletionPolicy: 'RetainExceptOnCreate',
        }),
        expect.objectContaining({
          Type: 'AWS::DynamoDB::Table',
          DeletionPolicy: 'RetainExceptOnCreate',
        }),
        expect.objectContaining({
          Properties: expect.objectContaining({ MemorySize: 2048, Handler: 'dist/api.handler' }),
        }),
      ]),
    );
  });
});

// It installs every development dependency.
if (IS_FULL)
  test('serves and imports when installed from a git URL', async () => {
    // A repository of the working tree, so that uncommitted changes are tested too.
    await sh(
      '.',
      `git init -q repository; cd repository; git --work-tree="$ROOT" add -A
    git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm test`,
    );
    await install('git', `git+file://${at('repository')}`);

    await checkInstallation('git');
  });
