/** Commands against an address that responds with success, but not as Varve does. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { fullTest } from '../support/full-test.ts';
import { endpoint, sendJson } from '../support/push/calls.ts';

/** The messages of errors that the JavaScript engine throws. */
const RAW = /Cannot (?:read|destructure|convert|use)|is not (?:a function|\w* ?iterable)|Invalid /;
const COMMANDS = ['status', 'streams list', 'queues list', 'groups list orders'];

test.for(
  COMMANDS.flatMap((command) =>
    [{}, null, [], { items: 7 }, { items: [null] }].map((body) => ({ command, body })),
  ),
)('DR13: $command names the address that responds with $body', async ({ command, body }) => {
  const { url } = await endpoint((response) => sendJson(response, body));

  const { code, err } = await runCli(command, { env: { VARVE_URL: url } });

  expect(err).toContain(`cannot use the response from ${url};`);
  expect(code).toBe(1);
});

test('DR13: a copy names its destination too, and the error allows for a bug', async () => {
  const server = await startServer();
  onTestFinished(() => server.close());
  await connect({ url: server.url }).stream('orders').declare();
  const { url } = await endpoint((response) => sendJson(response, {}));

  const { code, err } = await runCli(`copy orders other --to-url ${url}`, {
    env: { VARVE_URL: server.url },
  });

  expect(err).toContain(`cannot use the response from ${server.url} or ${url};`);
  expect(err).toContain('this is a bug');
  expect(code).toBe(1);
});

fullTest(
  'DR13: status prints no raw error if any one response, or any field of it, is missing',
  async () => {
    const server = await startServer();
    onTestFinished(() => server.close());
    const varve = connect({ url: server.url });
    await varve.queue('jobs').declare();
    await varve.stream('orders').publish({ text: 'one' }, { create: true });
    await varve.stream('orders').group('billing').declare();
    const bodies = new Map<string, object>();
    const { url } = await endpoint(async (response, { url: path }) => {
      if (!bodies.has(path)) bodies.set(path, await (await fetch(server.url + path)).json());
      sendJson(response, bodies.get(path));
    });
    const status = () => runCli('status', { env: { VARVE_URL: url } });
    expect(await status()).toMatchObject({ code: 0, err: '' });

    const errors: string[] = [];
    for (const [path, body] of [...bodies]) {
      const variants = Object.keys(body).map((field) => ({ ...body, [field]: undefined }));
      for (const variant of [null, ...variants]) {
        bodies.set(path, variant);
        errors.push((await status()).err);
      }
      bodies.set(path, body);
    }

    expect(errors.filter((text) => RAW.test(text))).toEqual([]);
    expect(errors.join()).toContain('cannot use the response');
  },
  120_000,
);

test.for([...COMMANDS, 'publish orders hello'])(
  "DR13: %s recognizes a function's result that an emulator did not unpack",
  async (command) => {
    const result = '{"statusCode": 403, "headers": {}, "body": "", "isBase64Encoded": false}';
    const { url } = await endpoint((response) =>
      response.setHeader('content-type', 'application/octet-stream').end(result),
    );

    const { code, err } = await runCli(command, { env: { VARVE_URL: url } });

    expect(err).toMatch(/written for AWS.*varve template --emulator/);
    expect(code).toBe(1);
  },
);

test.for(['127.0.0.1:1', 'localhost:1', 'http://'])(
  'the AWS_ENDPOINT_URL %s is refused by name',
  async (AWS_ENDPOINT_URL) => {
    expect(
      await runCli('status --stage dev --region eu-west-1', { env: { AWS_ENDPOINT_URL } }),
    ).toMatchObject({
      code: 2,
      err: expect.stringContaining('AWS_ENDPOINT_URL must be a URL'),
    });
  },
);
