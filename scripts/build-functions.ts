/**
 * Builds one reproducible, self-contained bundle per function. The OpenAPI document is precomputed to shorten cold
 * starts.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build, type Metafile, type Plugin } from 'esbuild';
import { ROUTES } from '../lib/http/app.ts';
import { buildDocument } from '../lib/http/openapi/build-document.ts';
import { LIBRARIES, prebuiltConsole } from './build-console.ts';
import { writeNotices } from './notices.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
export const FUNCTIONS = ['api', 'deliver', 'maintain', 'push'] as const;

export interface BuildOptions {
  readonly outdir: string;
  /** Replaces functions/store.ts, to test the bundles without AWS. */
  readonly store?: string;
}

export function buildFunctions(options: BuildOptions): Promise<Metafile> {
  return bundleForLambda(
    FUNCTIONS.map((name) => `functions/${name}.ts`),
    options,
  );
}

export async function bundleForLambda(
  entryPoints: string[],
  { outdir, store }: BuildOptions,
): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints,
    outdir,
    bundle: true,
    minify: true,
    platform: 'node',
    target: 'node24',
    // Starts 25 ms faster than an ES module.
    format: 'cjs',
    // Prefer ES modules, which can be tree-shaken.
    mainFields: ['module', 'main'],
    legalComments: 'none',
    metafile: true,
    logLevel: store === undefined ? 'warning' : 'error',
    plugins: [
      writtenDescription,
      prebuiltConsole,
      environmentCredentials,
      usedOperations,
      ...(store === undefined ? [] : [otherStore(store)]),
    ],
  });
  // Makes Node load the bundles as CommonJS locally too, as it does on Lambda.
  writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }\n');
  writeNotices(outdir, metafile, 'lib/console-page.ts' in metafile.inputs ? LIBRARIES : []);
  return metafile;
}

/**
 * Inlines the OpenAPI document, so that the bundle need not generate it. It is compressed, because a cold start
 * parses the whole bundle and few instances serve the document.
 */
const writtenDescription: Plugin = {
  name: 'written-description',
  setup({ onLoad }) {
    onLoad({ filter: /[/\\]http[/\\]openapi[/\\]build-document\.ts$/ }, () => {
      const packed = gzipSync(JSON.stringify(buildDocument(ROUTES)), { level: 9 });
      return { contents: unpacking(packed.toString('base64')), loader: 'js' };
    });
  },
};

function unpacking(base64: string): string {
  return `import { gunzipSync } from 'node:zlib';
    export const buildDocument = () => JSON.parse(gunzipSync(Buffer.from('${base64}', 'base64')));`;
}

/** Lambda provides credentials in the environment, so the other credential providers can be omitted. */
const environmentCredentials: Plugin = {
  name: 'environment-credentials',
  setup({ onLoad }) {
    onLoad({ filter: /[/\\]credential-provider-node[/\\]dist-es[/\\]index\.js$/ }, () => ({
      contents: `export { fromEnv as defaultProvider } from '@aws-sdk/credential-provider-env';`,
    }));
  },
};

/** Replaces the computed names in the SDK's S3 operation definitions, which prevent tree-shaking. */
const usedOperations: Plugin = {
  name: 'used-operations',
  setup({ onLoad }) {
    onLoad({ filter: /[/\\]client-s3[/\\]dist-es[/\\]schemas[/\\]schemas_0\.js$/ }, ({ path }) => {
      const source = readFileSync(path, 'utf8');
      const names = new Map(
        [...source.matchAll(/^const (_\w+) = (".*");$/gm)].map(([, name, text]) => [name, text]),
      );
      const contents = source.replaceAll(
        /\[(_\w+)\]:/g,
        (computed, name) => `${names.get(name) ?? computed.slice(0, -1)}:`,
      );
      return { contents };
    });
  },
};

function otherStore(path: string): Plugin {
  return {
    name: 'other-store',
    setup({ onResolve }) {
      onResolve({ filter: /^\.\/store\.ts$/ }, () => ({ path }));
    },
  };
}

/** Formats each bundle's size by source, largest first. */
export function bytesBySource({ outputs }: Metafile): string {
  return Object.entries(outputs)
    .map(([file, { bytes, inputs }]) => {
      const sums = new Map<string, number>();
      for (const [input, { bytesInOutput }] of Object.entries(inputs)) {
        const source = sourceOf(input);
        sums.set(source, (sums.get(source) ?? 0) + bytesInOutput);
      }
      const rows = [...sums].sort(([, a], [, b]) => b - a).slice(0, 12);
      const lines = rows.map(([source, sum]) => `  ${kib(sum).padStart(9)}  ${source}`);
      return `${file}  ${kib(bytes)}\n${lines.join('\n')}`;
    })
    .join('\n');
}

function sourceOf(input: string): string {
  const inPackage = /node_modules\/((?:@[^/]+\/)?[^/]+)\/(?!.*node_modules\/)/.exec(input)?.[1];
  return inPackage ?? input.split('/').slice(0, 2).join('/');
}

function kib(bytes: number): string {
  return `${(bytes / 1024).toFixed(1)} KiB`;
}

if (import.meta.main) {
  const outdir = join(ROOT, 'dist');
  const metafile = await buildFunctions({ outdir });
  writeFileSync(join(outdir, 'metafile.json'), `${JSON.stringify(metafile)}\n`);
  console.log(`${bytesBySource(metafile)}\nin ${relative(process.cwd(), outdir)}`);
}
