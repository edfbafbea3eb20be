/** The image's entry point, without building the image. */
import { expect, onTestFinished, test } from 'vitest';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test('the container ignores the variables that Kubernetes sets for a service', async () => {
  const folder = temporaryFolder();
  const server = runScript(['scripts/container.ts', '--host=127.0.0.1', '--port=0'], {
    VARVE_DATA: folder.path,
    VARVE_AMQP_PORT: 'tcp://127.0.0.1:5672',
  });
  onTestFinished(async () => {
    await server.interrupt();
    folder[Symbol.dispose]();
  });

  const url = await server.printed(/listens on (\S+)/);
  expect((await fetch(`${url}/health/ready`)).status).toBe(200);
});
