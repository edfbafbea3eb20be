/** An esbuild plugin that lets each bundled file keep its own location, so that it finds the files beside it. */
import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';

interface Output {
  readonly outputFiles?: readonly { readonly text: string }[];
}

export interface Compiler {
  build(options: object): Promise<Output>;
}

interface PluginBuild {
  onLoad(options: object, load: (file: { path: string }) => Promise<object | undefined>): void;
}

const LOCATION = /\bimport\.meta\b|\b__(?:dir|file)name\b|\brequire\.resolve\b/;
const RESOLVE = '__varveResolve';
const META = '__varveMeta';

export function ownLocations(esbuild: Compiler): object {
  const load = async ({ path }: { path: string }): Promise<object | undefined> => {
    if (!LOCATION.test(await readFile(path, 'utf8'))) return undefined;
    // Left to the bundler, a file with a syntax error gets the usual report.
    const compiled = await compile(esbuild, path).catch(() => undefined);
    // The file's own loader, because only that of TypeScript lets it re-export a type.
    return compiled && { contents: compiled.outputFiles?.[0]?.text, loader: 'default' };
  };
  return {
    name: 'own-locations',
    setup: (build: PluginBuild) =>
      build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, load),
  };
}

/** A build and not a transform, because only a build reads the file's `tsconfig.json`. */
function compile(esbuild: Compiler, path: string): Promise<Output> {
  const file = JSON.stringify(path);
  const folder = JSON.stringify(dirname(path));
  const url = JSON.stringify(pathToFileURL(path).href);
  const resolveHere = `(name) => globalThis[Symbol.for('varve.resolve')](name, ${url})`;
  const meta = `{ url: ${url}, filename: ${file}, dirname: ${folder}, resolve: ${resolveHere} }`;
  const requireHere = `globalThis.process.getBuiltinModule('node:module').createRequire(${file})`;
  return esbuild.build({
    entryPoints: [path],
    outdir: dirname(path),
    write: false,
    platform: 'node',
    target: 'node26',
    sourcemap: 'inline',
    sourcesContent: false,
    logLevel: 'silent',
    define: {
      'import.meta': META,
      'import.meta.url': url,
      'import.meta.filename': file,
      'import.meta.dirname': folder,
      __filename: file,
      __dirname: folder,
      'require.resolve': RESOLVE,
    },
    banner: { js: `var ${META} = ${meta};` },
    footer: { js: `function ${RESOLVE}(...args) { return ${requireHere}.resolve(...args); }` },
  });
}
