import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryFolder } from '../support/temporary-folder.ts';

const BOOTSTRAP = ['scripts/bootstrap.mjs', 'bin/require-node.js'];
const SLOW_TO_STOP = `#!/bin/sh
trap 'sleep 0.1; touch "$0.stopped"; exit 1' INT
echo started
while :; do sleep 0.02; done`;

test('an interrupted installation ends only after npm has cleaned up', async () => {
  using folder = temporaryFolder();
  const at = (name) => join(folder.path, name);
  for (const name of [...BOOTSTRAP, 'package.json', 'package-lock.json']) cpSync(name, at(name));
  writeFileSync(at('npm'), SLOW_TO_STOP, { mode: 0o755 });
  const child = spawn(process.execPath, [at('scripts/bootstrap.mjs'), '--light'], {
    env: { PATH: `${folder.path}:${process.env.PATH}` },
    detached: true,
  });
  child.stderr.on('data', (text) => text.includes('started') && process.kill(-child.pid, 'SIGINT'));

  await once(child, 'exit');

  expect(existsSync(at('npm.stopped'))).toBe(true);
  expect(existsSync(at('.install.lock'))).toBe(false);
});

test.for(['scripts/bootstrap.mjs', 'bin/varve.js'])('%s refuses an older Node', (program) => {
  const older = "Object.defineProperty(process.versions, 'node', { value: '26.9.0' })";

  const run = spawnSync(process.execPath, [`--import=data:text/javascript,${older}`, program], {
    encoding: 'utf8',
  });

  expect(run.stderr).toMatch(/^varve: Node 26.15 or newer is needed/);
  expect(run.status).toBe(1);
});

const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));

/** A checkout whose one dependency is a local tarball, so that npm needs no registry. */
function createCheckout() {
  const folder = temporaryFolder();
  const at = (name) => join(folder.path, name);
  const write = (name, value) => {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), JSON.stringify(value));
  };
  const lockOf = (version) => ({
    lockfileVersion: 3,
    packages: { 'node_modules/own': { version, resolved: `file:${at('own.tgz')}` } },
  });
  write('package/package.json', { name: 'own', version: '2.0.0' });
  spawnSync('tar', ['czf', 'own.tgz', 'package'], { cwd: folder.path });
  const dependencies = { own: `file:${at('own.tgz')}` };
  write('clone/package.json', { name: 'clone', dependencies, devDependencies: {} });
  write('clone/package-lock.json', lockOf('2.0.0'));
  for (const name of BOOTSTRAP) cpSync(name, at(`clone/${name}`));
  return {
    ...folder,
    at,
    write,
    /** Another project's packages, installed before the checkout was made. */
    installOutside(version) {
      write('node_modules/own/package.json', { name: 'own', version });
      write('node_modules/@scope/other/package.json', { name: '@scope/other', version });
      write('node_modules/.package-lock.json', lockOf(version));
      utimesSync(at('node_modules/.package-lock.json'), 1, 1);
    },
    outside: () => readdirSync(at('node_modules'), { recursive: true }).toSorted(),
    bootstrap: (flags = []) =>
      spawnSync(process.execPath, [at('clone/scripts/bootstrap.mjs'), ...flags], {
        env: { PATH: process.env.PATH, HOME: folder.path, npm_config_offline: 'true' },
        encoding: 'utf8',
      }),
  };
}

test('a linked node_modules with the locked versions is used as it is', () => {
  using checkout = createCheckout();
  checkout.installOutside('2.0.0');
  symlinkSync('../node_modules', checkout.at('clone/node_modules'));

  expect(checkout.bootstrap(['--light'])).toMatchObject({ status: 0, stderr: '' });
  expect(lstatSync(checkout.at('clone/node_modules')).isSymbolicLink()).toBe(true);
});

describe('an installation deletes nothing outside the checkout', () => {
  const LAYOUTS = {
    'a linked node_modules': ({ at }) => symlinkSync('../node_modules', at('clone/node_modules')),
    'a broken link': ({ at }) => symlinkSync('../absent', at('clone/node_modules')),
    'a linked scope': ({ at, write }) => {
      // As after a light installation, a tool is missing.
      const { dependencies } = readJson(at('clone/package.json'));
      write('clone/package.json', { devDependencies: dependencies });
      write('clone/node_modules/.package-lock.json', {});
      symlinkSync('../../node_modules/@scope', at('clone/node_modules/@scope'));
    },
    'a workspace': ({ at, write }) => {
      write('package.json', { workspaces: ['clone'] });
      write('package-lock.json', {
        lockfileVersion: 3,
        packages: {
          ...readJson(at('clone/package-lock.json')).packages,
          clone: readJson(at('clone/package.json')),
          'node_modules/clone': { resolved: 'clone', link: true },
        },
      });
    },
  };

  test.for([
    ['a linked node_modules', ['--light']],
    ['a linked node_modules', []],
    ['a broken link', ['--light']],
    ['a linked scope', []],
    ['a workspace', []],
  ])('with %s and the flags %j', ([layout, flags]) => {
    using checkout = createCheckout();
    checkout.installOutside('1.0.0');
    LAYOUTS[layout](checkout);
    const before = checkout.outside();

    const { status, stderr } = checkout.bootstrap(flags);

    expect(checkout.outside()).toEqual(before);
    expect(readJson(checkout.at('node_modules/own/package.json')).version).toBe('1.0.0');
    expect(status, stderr).toBe(0);
    expect(readJson(checkout.at('clone/node_modules/own/package.json')).version).toBe('2.0.0');
  });
});
