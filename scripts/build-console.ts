/** Bundles lib/console into one self-contained page. As a program, prints the prebuilt form of lib/protocols/http/system/console-page.ts. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build, type Plugin } from 'esbuild';

const SOURCE = new URL('../lib/console/', import.meta.url);
/** Their licenses must accompany the bundle. */
export const LIBRARIES = ['@exodus/bytes', 'preact', 'uplot'];

export interface ConsolePage {
  readonly gzipped: Uint8Array<ArrayBuffer>;
  readonly headers: Readonly<Record<string, string>>;
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('base64');

/** esbuild escapes closing script and style tags, so the output can be inlined. */
async function bundle(entry: string): Promise<string> {
  const { outputFiles } = await build({
    absWorkingDir: fileURLToPath(SOURCE),
    entryPoints: [entry],
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2024',
    loader: { '.svg': 'dataurl' },
    write: false,
  });
  return outputFiles.map(({ text }) => text).join('');
}

export async function buildConsole(): Promise<ConsolePage> {
  const [script, style] = await Promise.all([bundle('app.tsx'), bundle('style.css')]);
  const icon = readFileSync(new URL('icon.svg', SOURCE), 'base64');
  const licenses = LIBRARIES.map(
    (name) =>
      `${name}: ${readFileSync(new URL(`../node_modules/${name}/LICENSE`, import.meta.url))}`,
  );
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Varve</title>
<link rel="icon" href="data:image/svg+xml;base64,${icon}">
<style>${style}</style>
<script type="module">${script}</script>
<!-- ${licenses.join('\n')} -->
<body><noscript>The Varve console needs JavaScript.</noscript></body>
</html>`;
  const policy = [
    "default-src 'none'",
    `script-src 'sha256-${sha256(script)}'`,
    `style-src 'sha256-${sha256(style)}'`,
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ];
  return {
    gzipped: gzipSync(html, { level: 9 }),
    headers: {
      'content-type': 'text/html; charset=utf-8',
      'content-security-policy': policy.join('; '),
      'referrer-policy': 'same-origin',
      'cache-control': 'no-cache',
      etag: `W/"${sha256(html).slice(0, 22)}"`,
    },
  };
}

/** The page stays one string literal until it is requested, so it adds almost nothing to a cold start. */
async function prebuiltModule(): Promise<string> {
  const { gzipped, headers } = await buildConsole();
  return `export const loadConsolePage = async () => ({
    gzipped: Buffer.from('${Buffer.from(gzipped).toString('base64')}', 'base64'),
    headers: ${JSON.stringify(headers)},
  });`;
}

export const prebuiltConsole: Plugin = {
  name: 'prebuilt-console',
  setup({ onLoad }) {
    onLoad({ filter: /[/\\]system[/\\]console-page\.ts$/ }, async () => ({
      contents: await prebuiltModule(),
    }));
  },
};

if (import.meta.main) console.log(await prebuiltModule());
