/** Runs the steps of the Dockerfile without Docker. A temporary folder stands for the root of each stage. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../scripts/local/emulator.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const folder = temporaryFolder();
const at = (...names) => join(folder.path, ...names);
const lines = (name) => readFileSync(join(ROOT, name), 'utf8').split('\n');
const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(?:npm_(?!config_registry)|NODE_ENV|VARVE_|AWS_)/.test(name),
);
const image = {};

const run = ([program, ...args], env) =>
  promisify(execFile)(program, args, { cwd: image.cwd, env: { ...image.env, ...env } });
const rooted = (text) => text.replace(/(?<=^|[ =])\//g, `${image.root}/`);

const STEPS = {
  FROM(text) {
    image.root = at(text.split(' AS ')[1] ?? 'image');
    image.env = {
      ...Object.fromEntries(inherited),
      npm_config_audit: 'false',
      npm_config_prefer_offline: 'true',
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    mkdirSync(rooted('/dev/shm'), { recursive: true });
  },
  WORKDIR(text) {
    image.cwd = rooted(text);
    mkdirSync(image.cwd);
  },
  ENV: (text) => Object.assign(image.env, Object.fromEntries([rooted(text).split('=')])),
  COPY(text) {
    const [, stage, sources, to] = /^(?:--from=(\S+) )?(.+) (\S+)$/.exec(text);
    for (const source of sources.split(' ')) {
      if (!stage) expect(lines('.dockerignore')).toContain(`!${source}`);
      const target = join(image.cwd, to, to.endsWith('/') ? basename(source) : '');
      cpSync(join(stage ? at(stage) : ROOT, source), target, { recursive: true });
    }
  },
  RUN(text) {
    // This machine keeps its cache, and has no user `node`.
    const command = rooted(text)
      .replace(/npm cache clean[^&]*/, 'true')
      .replace('-o node', `-o ${userInfo().uid}`);
    return run(['sh', '-c', command]);
  },
};

beforeAll(async () => {
  for (const line of lines('Dockerfile')) {
    const [, name, text] = /^([A-Z]+) (.*)/.exec(line) ?? [];
    image[name] = text;
    await STEPS[name]?.(text);
  }
  return () => folder[Symbol.dispose]();
});

const entry = (...args) => [...JSON.parse(image.ENTRYPOINT), '--host=127.0.0.1', ...args];
const isHealthy = () =>
  run(JSON.parse(image.HEALTHCHECK.split(' CMD ')[1])).then(Boolean, () => false);

async function start([program, ...args], options = image) {
  const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const stop = () => child.kill(image.STOPSIGNAL) && closed;
  onTestFinished(stop);
  const [output] = await Promise.race([once(child.stdout, 'data'), closed]);
  return { url: /listens on (\S+)/.exec(output)[1], stop };
}

const page = async (url) => (await fetch(url, { headers: { accept: 'text/html' } })).text();

test('the image serves its volume and the console, and stops cleanly', async () => {
  const { url, stop } = await start(entry(`--port=${await freePort(0)}`));
  const varve = ['node', 'lib/cli/varve.ts', '--url', url];

  expect((await run([...varve, 'publish', 's', '--create', 'a'])).stdout).toBe('1 stored\n');
  expect(existsSync(join(rooted(image.VOLUME), 'varve.db'))).toBe(true);
  expect(await page(url)).toContain('The Varve console');
  expect(await isHealthy()).toBe(true);
  expect(await stop()).toEqual([0, null]);
  expect(await isHealthy()).toBe(false);
});

test('its health check follows TLS', async () => {
  await run('openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout k -out c'.split(' '));
  const env = { ...image.env, VARVE_PORT: await freePort(0) };
  await start(entry('--tls-cert', 'c', '--tls-key', 'k'), { ...image, env });

  expect(await isHealthy()).toBe(true);
});

test.for([
  [['--bucket', 'b', '--table', 't'], {}, 'AWS_REGION'],
  [[], { VARVE_BUCKET: '', VARVE_TABLE: 't' }, '--bucket'],
])('%j and %j still select AWS', async ([args, env, missing]) => {
  await expect(run(entry(...args), env)).rejects.toThrow(`--store aws needs ${missing}`);
});

// The first stage has run the installation of `npm start`.
test('npm start needs under 350 MB, and serves the console', async () => {
  const cwd = at('console/varve');
  const { url } = await start('npm start --silent -- --port=0'.split(' '), { ...image, cwd });

  expect(await page(url)).toContain('The Varve console');
  const { stdout } = await run(['du', '-sk', join(cwd, 'node_modules')]);
  expect(Number.parseInt(stdout, 10) * 1024).toBeLessThan(350e6);
});
