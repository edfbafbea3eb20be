/** Generates a Python client from the OpenAPI document and uses it with its default arguments. */
import { globSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { startServer } from '../../../lib/cli/start-server.ts';
import { pythonTool, run } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('a generated Python client publishes, reads, receives and acknowledges', async () => {
  const generator = await pythonTool({ name: 'openapi-python-client', version: '0.29.1' });
  await using server = await startServer();
  using folder = temporaryFolder();
  const [document, config, output] = ['openapi.json', 'config.yml', 'varve_client'].map((name) =>
    join(folder.path, name),
  );
  const text = await (await fetch(`${server.url}/v1/openapi.json`)).text();
  writeFileSync(document, text);
  writeFileSync(config, 'post_hooks: []');

  await run(generator, [
    'generate',
    '--meta=none',
    `--path=${document}`,
    `--config=${config}`,
    `--output-path=${output}`,
  ]);

  const operations = Object.values(JSON.parse(text).paths)
    .flatMap(Object.values)
    .filter(({ operationId }) => operationId);
  expect(globSync('api/*/[a-z]*.py', { cwd: output })).toHaveLength(operations.length);
  await run(
    join(dirname(generator), 'python'),
    [join(import.meta.dirname, 'generated_client.py'), server.url],
    { env: { PYTHONPATH: folder.path } },
  );
});
