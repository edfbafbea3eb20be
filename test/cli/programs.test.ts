/** The commands that load a program share the parser of all others. */
import { expect, test } from 'vitest';
import { VERSION } from '../../lib/core/version.ts';
import { runCli } from '../support/cli.ts';
import { runScript } from '../support/run-script.ts';

test.each([
  ['serve --prot 1', '--port'],
  ['backup --dat x y', '--data'],
  ['restore --dat x y', '--data'],
  ['audit --repiar', '--repair'],
  ['upgrade --staus', '--status'],
  ['local --emulator-prot 1', '--emulator-port'],
  ['cost --bach 5', '--batch'],
  ['smoke --timeot 5', '--timeout'],
])('varve %s suggests %s', async (command, flag) => {
  expect(await runCli(command)).toEqual({
    code: 2,
    out: '',
    err: expect.stringContaining(`(Did you mean ${flag}?)\nAdd --help`),
  });
});

test.each(['serve', 'backup', 'restore', 'audit', 'upgrade', 'local', 'cost', 'smoke'])(
  'varve %s --help has the global options and examples',
  async (name) => {
    const { code, out } = await runCli(`${name} --help`);

    expect(code).toBe(0);
    expect(out).toMatch(
      new RegExp(`^Usage: varve ${name} .*Global Options:.*Examples:\n  varve ${name}`, 's'),
    );
  },
);

test.each([
  ['backup', "missing required argument 'backup-folder'"],
  ['restore a b', 'too many arguments'],
  ['serve --data --insecure', 'Expected a value, not a flag'],
  ['audit --replaces --take-over', 'Expected a value, not a flag'],
  ['audit --url 127.0.0.1:1', 'use --data instead of --url'],
  ['upgrade --table t', 'no AWS region is configured'],
  ['cost --batch 0', '--batch must be a whole number'],
  ['smoke --timeout 0', 'Expected a number of seconds'],
  ['smoke 127.0.0.1:1 --url 127.0.0.1:2', 'either as the argument or with --url'],
])('varve %s is a usage error', async (command, problem) => {
  expect(await runCli(command)).toEqual({
    code: 2,
    out: '',
    err: expect.stringContaining(problem),
  });
});

test.each([
  ['', undefined],
  [' --auto-express all', 'all'],
  [' --no-auto-express', false],
])('varve cost --json%s has autoExpress %s', async (flags, autoExpress) => {
  const { out } = await runCli(`cost --json${flags}`);

  expect(JSON.parse(out).workload.autoExpress).toBe(autoExpress);
});

test.each(['lib/server/server.ts', 'scripts/container.ts'])(
  '%s parses its flags as varve serve does',
  async (entry) => {
    const { code, err } = await runCli('serve --prot 1');

    expect(await runScript([entry, '--prot', '1']).result).toEqual({ code, output: err });
    expect(await runScript([entry, '--version']).result).toEqual({
      code: 0,
      output: `${VERSION}\n`,
    });
  },
);

test('U1 U2: the help of varve upgrade puts it before the deployment', async () => {
  const { out } = await runCli('upgrade --help');

  expect(out).toMatch(/before you deploy this version.*cannot be\sundone/s);
});
