import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('LR15: a function that handles messages and publishes with a signature minifies to under 200 KB, without any package', async () => {
  const contents = `import { connect } from './connect.ts';
    import { signedFetch } from './lambda.ts';
    const orders = connect({ url: process.env.VARVE_URL, fetch: signedFetch() }).stream('orders');
    export const handler = orders.handler((order) => orders.publish({ json: order.json() }));`;
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: `${import.meta.dirname}/../../lib/client` },
    bundle: true,
    minify: true,
    format: 'esm',
    platform: 'neutral',
    metafile: true,
    write: false,
  });

  expect(outputFiles[0]?.contents.length).toBeLessThan(200_000);
  expect(Object.keys(metafile.inputs).filter((path) => path.includes('node_modules'))).toEqual([]);
});
