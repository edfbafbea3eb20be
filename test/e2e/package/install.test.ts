/** Installs the package outside the clone, as a user on Node 20 would. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { chromium } from 'playwright-core';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { VERSION } from '../../../lib/version.ts';
import { ownerEnvironment } from '../../../scripts/local/deploy.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const folder = temporaryFolder();
const at = (...names) => join(folder.path, ...names);
const tarball = at(`varve-${VERSION}.tgz`);
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(?:npm_(?!config_registry)|NODE$|NODE_ENV|NODE_PATH|VARVE_|AWS_)/.test(name),
    ),
  ),
  PATH: [
    at('node20/node_modules/.bin'),
    ...process.env.PATH.split(delimiter).filter((entry) => !entry.includes('node_modules')),
  ].join(delimiter),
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
  return { url: /listens on (\S+)/.exec(output)[1], output, child, closed };
}

beforeAll(async () => {
  if (!(await sh('.', 'node -v')).startsWith('v20.')) await install('node20', 'node@20.20.2');
  expect(await sh('.', 'node -v')).toMatch(/^v20\./);
  await sh('.', 'cd "$ROOT"; npm pack --silent --pack-destination "$OLDPWD"');
  await install('tarball', tarball);
  return () => folder[Symbol.dispose]();
});

async function checkInstallation(project) {
  expect(readdirSync(at(project, 'node_modules/.bin'))).not.toContain('node');
  expect(existsSync(at(project, 'node_modules/varve/test'))).toBe(false);
  const isCached = existsSync(at('cache'));
  const { url, output } = await serve(project, 'npx --no-install varve');
  expect(output.includes('this needs Node 24')).toBe(!isCached);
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

  test('the client installs alone, with its types and its signer', async () => {
    const pack = '"$ROOT"/node_modules/.bin/node "$ROOT"/scripts/pack-client.ts';
    await sh('.', `mkdir light; ${pack} light tarball/node_modules/varve/build`);
    await install('client', at('light', `varve-client-${VERSION}.tgz`));
    writeFileSync(
      at('client/app.ts'),
      `import { connect } from 'varve-client';
      import { signedFetch } from 'varve-client/lambda';
      const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
      const fetch = signedFetch({ region: 'eu-west-1', credentials });
      const varve = connect({ url: '${(await serve('tarball')).url}', fetch });
      console.log((await varve.stream('light').publish({ text: '' }, { create: true })).stored);`,
    );
    const tsc = '"$ROOT"/node_modules/.bin/tsc --strict --module nodenext --target es2022';

    expect(await sh('client', `${tsc} app.ts; node app.js; ls node_modules`)).toBe(
      '1\nvarve-client',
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

  test('leaves no server behind when the command is killed', async () => {
    const { child, closed, url } = await serve('tarball');
    child.kill('SIGKILL');
    await closed;

    await expect(fetch(url)).rejects.toThrow();
  });

  test('packages the stack with custom stage settings', async () => {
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

  test('compiles the examples against its types and runs them on varve/server', async () => {
    cpSync(join(ROOT, 'examples'), at('tarball'), { recursive: true });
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
