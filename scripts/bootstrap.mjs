/**
 * Makes the checkout runnable before an npm script starts. Checks the version of Node, and installs missing dependencies.
 *
 * With `--light`, it installs only what the server and the command line need, and keeps any tools that are there.
 *
 * It deletes nothing outside the checkout: a node_modules that is a link is used as it is, or only the link is replaced.
 *
 * Runs before node_modules exists and under any Node from 18 on: plain JavaScript, no dependency.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import '../bin/require-node.js';

/** The development dependencies of a light install: the console's build, and the clients of `varve local`. */
const LIGHT = /^(?:esbuild|preact|uplot|@tsconfig\/.*|@aws-sdk\/client-(?:cloudformation|lambda))$/;
const IS_WINDOWS = process.platform === 'win32';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const modules = join(root, 'node_modules');
const hiddenLock = join(modules, '.package-lock.json');
const manifest = JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8'));
const tools = Object.keys(manifest.devDependencies).filter((name) => !LIGHT.test(name));
const isLight = process.argv.includes('--light');

if (!isInstalled()) {
  await takeTurn();
  if (!isInstalled()) install();
}
// The scripts start with `exec`, so that signals reach the program. cmd.exe has no such command.
if (IS_WINDOWS && !has('.bin/exec.cmd'))
  fs.writeFileSync(join(modules, '.bin/exec.cmd'), '@%*\r\n');

function has(name) {
  return fs.existsSync(join(modules, name));
}

function isInstalled() {
  const isUpToDate = isLink(modules) ? hasLockedVersions() : isCurrent();
  return isUpToDate && (isLight || tools.every(has));
}

function isLink(path) {
  return fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}

/** The times of another checkout's files say nothing about this one's lock file. */
function hasLockedVersions() {
  if (!fs.existsSync(hiddenLock)) return false;
  const packagesOf = (lock) => JSON.parse(fs.readFileSync(lock, 'utf8')).packages;
  const installed = packagesOf(hiddenLock);
  const wanted = packagesOf(join(root, 'package-lock.json'));
  const direct = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies });
  const needed = direct.filter((name) => !(isLight && tools.includes(name)));
  return (
    needed.every((name) => `node_modules/${name}` in installed) &&
    Object.entries(installed).every(
      ([path, { version }]) => !wanted[path] || wanted[path].version === version,
    )
  );
}

/** npm writes its hidden lock file last, so a newer package-lock.json was never installed in full. */
function isCurrent() {
  const installed = fs.statSync(hiddenLock, { throwIfNoEntry: false });
  const wanted = fs.statSync(join(root, 'package-lock.json'));
  return installed !== undefined && installed.mtimeMs >= wanted.mtimeMs;
}

/** `npm start` and `npm test` may begin together, in two terminals. */
async function takeTurn() {
  const lock = join(root, '.install.lock');
  for (let attempt = 0; ; attempt++) {
    try {
      fs.writeFileSync(lock, String(process.pid), { flag: 'wx' });
      process.on('exit', () => fs.rmSync(lock, { force: true }));
      return;
    } catch (error) {
      if (error.code !== 'EEXIST') stop(`cannot install dependencies: ${error.message}`);
    }
    if (attempt === 1) say(`waiting for another installation; if there is none, delete ${lock}`);
    await setTimeout(500);
    if (isAbandoned(lock)) fs.rmSync(lock, { force: true });
  }
}

function isAbandoned(lock) {
  try {
    const holder = Number(fs.readFileSync(lock, 'utf8'));
    // A restarted container reuses process ids.
    return !holder || holder === process.pid || !process.kill(holder, 0);
  } catch (error) {
    return error.code === 'ESRCH';
  }
}

function install() {
  // Both kinds of installation would empty the link's target.
  if (isLink(modules)) {
    say(
      `node_modules links to ${fs.readlinkSync(modules)}, which lacks the packages of package-lock.json.`,
      'That folder stays as it is, and this checkout gets its own in place of the link.',
    );
    fs.unlinkSync(modules);
  }
  if (isLight && !has('vitest')) return installLight();
  say('installing dependencies, including the development tools ...');
  // `npm ci` would first delete the files of a running server. But `npm install` would follow a linked scope.
  const canAdd =
    isCurrent() && !fs.readdirSync(modules).some((name) => isLink(join(modules, name)));
  const command = canAdd ? 'install --no-save' : 'ci';
  // After an interruption, the next run starts afresh.
  fs.rmSync(hiddenLock, { force: true });
  npm(command, root);
}

/** npm cannot omit single packages, so it gets a shorter manifest with the same lock file. */
function installLight() {
  say('installing the dependencies of the server ...');
  // The folder itself may be a mount point.
  for (const name of has('.') ? fs.readdirSync(modules) : [])
    fs.rmSync(join(modules, name), { recursive: true });
  const staging = join(modules, '.light');
  fs.mkdirSync(staging, { recursive: true });
  const kept = Object.entries(manifest.devDependencies).filter(([name]) => LIGHT.test(name));
  const { dependencies } = manifest;
  fs.writeFileSync(
    join(staging, 'package.json'),
    JSON.stringify({ dependencies, devDependencies: Object.fromEntries(kept) }),
  );
  for (const name of ['package-lock.json', '.npmrc'])
    if (fs.existsSync(join(root, name))) fs.copyFileSync(join(root, name), join(staging, name));
  npm('ci', staging);
  const staged = join(staging, 'node_modules');
  const names = fs.readdirSync(staged).filter((name) => name !== '.package-lock.json');
  for (const name of [...names, '.package-lock.json'])
    fs.renameSync(join(staged, name), join(modules, name));
  fs.rmSync(staging, { recursive: true });
}

function npm(command, cwd) {
  // As a workspace of another project, the checkout would have npm empty that project's node_modules.
  const line = `npm ${command} --workspaces=false --include=dev --no-audit --no-fund --loglevel=error`;
  // After Ctrl-C, npm deletes what it has installed. Keep the lock until it has finished.
  process.once('SIGINT', () => process.exit(130));
  // On Windows, npm is a batch file, which needs a shell.
  const run = spawnSync(IS_WINDOWS ? line : `exec ${line}`, {
    cwd,
    shell: true,
    // Standard output is reserved for the server.
    stdio: ['ignore', 2, 2],
  });
  if (run.status === 0) return;
  stop(
    `"npm ${command}" failed with ${run.error?.message ?? run.signal ?? `exit code ${run.status}`}, for the reason above.`,
    'It needs a package registry; the next run tries again.',
  );
}

function say(...lines) {
  process.stderr.write(`varve: ${lines.join('\n       ')}\n`);
}

function stop(...lines) {
  say(...lines);
  process.exit(1);
}
