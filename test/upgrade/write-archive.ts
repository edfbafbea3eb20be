/** Saves an archive and its service's folder, as a release writes them: node write-archive.ts COMMIT VERSION */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import process from 'node:process';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { writeFixture } from './fixture-file.ts';
import { unpackRelease } from './released-build.ts';

const [commit, version] = process.argv.slice(2);
using release = unpackRelease(commit);
using folder = temporaryFolder();
const load = (path: string) => import(join(release.path, 'lib', path));
const { startServer } = await load('testing/start-server.ts');
const { connect } = await load('client/connect.ts');
const { FolderStore } = await load('cli/archive/folder-store.ts');
const { runArchive } = await load('cli/archive/run-archive.ts');
const { eraseStream } = await load('cli/archive/erase-stream.ts');

const [data, archive] = ['data', 'archive'].map((name) => join(folder.path, name));
const server = await startServer({ data, onLog() {} });
const client = connect({ url: server.url });
const store = new FolderStore(archive);
const run = () => runArchive({ client, store, pattern: '*', signal: new AbortController().signal });
const fill = (name: string, letters: string) =>
  client.stream(name).publish(
    [...letters].map((text) => ({ text })),
    { create: true },
  );

await fill('whole', 'ab');
await fill('gap', 'c');
await fill('vanished', 'd');
await fill('erased', 'X');
await run();
await fill('gap', 'Xe');
await client.stream('gap').trim(2);
await client.stream('vanished').delete();
await client.stream('erased').delete();
await run();
await eraseStream({ client, store, name: 'erased', confirm() {} });

// The last run ends between its reservation and its file.
await fill('whole', 'f');
const create = store.create.bind(store);
store.create = (path: string, bytes: Uint8Array) =>
  path.startsWith('data/') ? Promise.reject(new Error('killed')) : create(path, bytes);
await run().catch(() => {});
await server.close();

function filesIn(root: string) {
  const paths = readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  return {
    files: Object.fromEntries(paths.map((path) => [relative(root, path), readFileSync(path)])),
  };
}

writeFixture(new URL(`archives/${version}.json.gz`, import.meta.url), {
  data: filesIn(data),
  archive: filesIn(archive),
});
