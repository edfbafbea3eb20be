/**
 * `node test/suites/bundle-server.ts FOLDER`: bundles the server, which then starts with half the CPU time. `.ci/run`
 * passes it to `startServerProcess`. The tests of the command line and of `varve/server` still run the sources.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { build, type PluginBuild } from 'esbuild';

const LIB = join(import.meta.dirname, '../../lib');

function setup({ onResolve, onLoad }: PluginBuild): void {
  // It builds the console from the files beside it.
  onResolve({ filter: /\/console-page\.ts$/ }, () => ({
    path: join(LIB, 'protocols/http/system/console-page.ts'),
    external: true,
  }));
  onLoad({ filter: /\/(?:packer|thread-writer)\.ts$/ }, async ({ path }) => ({
    contents: (await readFile(path, 'utf8')).replace(
      "-thread.ts', import.meta",
      "-thread.mjs', import.meta",
    ),
    loader: 'ts',
  }));
}

await build({
  absWorkingDir: LIB,
  entryPoints: [
    'server/server.ts',
    'stores/embedded/writer/writer-thread.ts',
    'stores/embedded/segments/packer-thread.ts',
  ],
  entryNames: '[name]',
  outdir: process.argv[2],
  outExtension: { '.js': '.mjs' },
  bundle: true,
  splitting: true,
  keepNames: true,
  format: 'esm',
  platform: 'node',
  mainFields: ['module', 'main'],
  banner: {
    js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);",
  },
  plugins: [{ name: 'locations', setup }],
});
