/**
 * Packs the client alone, without dependencies, as varve-client-VERSION.tgz in the given folder. It takes the files of
 * the built package, from build/ or from the second argument.
 */
import { execSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import process from 'node:process';

const ROOT = join(import.meta.dirname, '..');
const [destination = '.', build = join(ROOT, 'build')] = process.argv.slice(2);
const { version, license, type } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

const manifest = {
  name: 'varve-client',
  description: 'The client library of Varve, without dependencies.',
  version,
  license,
  type,
  // Lower than the package's, because the client runs in users' Lambda functions. See the target in build-package.ts.
  engines: { node: '>=22.15' },
  sideEffects: false,
  types: './client/connect.d.ts',
  exports: { '.': './client/connect.js', './lambda': './client/lambda.js' },
  typesVersions: { '*': { lambda: ['./client/lambda.d.ts'] } },
};

const folder = mkdtempSync(join(tmpdir(), 'varve-client-'));
try {
  const filter = (path: string) => !basename(path).startsWith('aws.');
  for (const layer of ['client', 'wire'])
    cpSync(join(build, 'lib', layer), join(folder, layer), { recursive: true, filter });
  cpSync(join(ROOT, 'LICENSE'), join(folder, 'LICENSE'));
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  const env = { ...process.env, npm_config_pack_destination: resolve(destination) };
  execSync('npm pack --silent', { cwd: folder, env, stdio: 'inherit' });
} finally {
  rmSync(folder, { recursive: true, force: true });
}
