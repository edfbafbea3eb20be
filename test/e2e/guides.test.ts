/** Runs the guides' examples against one server, as a reader would, and checks the output that they show. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { type ServerProcess, startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { filesAtTop, filesBelow } from '../tidy/source-files.ts';

const ADDRESS = 'http://127.0.0.1:4600';
const EXAMPLE = /^```(sh|ts)\n([\s\S]*?)^```\n(?:```json\n([\s\S]*?)^```)?/gm;
/** Fails on an error status, and separates responses with a carriage return. */
const CURL =
  'set -e; curl() { printf "\\r"; command curl -sS --noproxy "*" --fail-with-body "$@"; }';

const pages = [
  ...filesAtTop(['.md']),
  ...['docs', 'lib', 'infra'].flatMap((folder) => filesBelow(folder, ['.md'])),
];
const guides = pages
  .map(({ path, text }) => ({
    path,
    examples: [...text.matchAll(EXAMPLE)].filter(
      ([, , code, shown]) => code.includes(ADDRESS) && (shown || code.startsWith('curl')),
    ),
  }))
  .filter(({ examples }) => examples.some(([, , , shown]) => shown));

async function run(language, code) {
  const [command, ...flags] =
    language === 'sh'
      ? ['bash', '-c', `${CURL}\n${code}`]
      : [
          process.execPath,
          '--input-type=module-typescript',
          '-e',
          code.replace('varve/client', './lib/client/connect.ts'),
        ];
  const { stdout } = await promisify(execFile)(command, flags);
  return stdout.split('\r').at(-1);
}

let server: ServerProcess;
beforeAll(async () => {
  const folder = temporaryFolder();
  server = await startServerProcess({ data: folder.path });
  return async () => {
    await server.end();
    folder[Symbol.dispose]();
  };
});

test.each(guides)(
  'the examples in $path print what it shows',
  { tags: 'slow' },
  async ({ examples }) => {
    const values = {};
    const filled = (text) => text.replace(/<(\w+)>/g, (all, name) => values[name] ?? all);

    for (const [, language, code, shown] of examples) {
      const output = await run(language, filled(code).replaceAll(ADDRESS, server.url));
      if (shown === undefined) continue;
      // A placeholder such as "<claim>" takes the value of the field with that name.
      for (const [, name] of shown.matchAll(/"<(\w+)>"/g))
        values[name] = new RegExp(`"${name}":"([^"]+)"`).exec(output)?.[1];
      expect(JSON.parse(output), output).toMatchObject(JSON.parse(filled(shown)));
    }
  },
);

test('links and source paths in the documentation exist', () => {
  const missing = pages.flatMap(({ path, text }) =>
    [
      ...[...text.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, link]) =>
        join(dirname(path), link),
      ),
      ...[...text.matchAll(/`((?:lib|test|scripts)\/[\w./-]+)`/g)].map(([, source]) => source),
    ]
      .filter((target) => !existsSync(target))
      .map((target) => `${path}: ${target}`),
  );

  expect(missing).toEqual([]);
});
