/** A JSON body keeps the white space around its value, which a webhook's signature covers. */
import { expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { encodePayload, webhookHeaders } from '../../lib/protocols/http/push/payloads.ts';
import { clientOf } from '../support/client/client-api.ts';
import { groupTest } from '../support/groups/group-test.ts';
import { callOf, SECRET } from '../support/push/calls.ts';

const BODIES = ['{"action":"opened"}\n', ' \t[{"at":"10:30"}]\r\n', '\n7 '];

groupTest('embedded').for(BODIES)('IN62: read, work and get give %j', async (body, { api }) => {
  const client = clientOf(api);
  const [stream, queue] = [client.stream('s'), client.queue('q')];
  const message = { body: Buffer.from(body), contentType: 'application/json' };
  await queue.declare();
  await queue.publish(message);
  await stream.publish(message, { create: true });
  await stream.group('g').declare();
  const worked: string[] = [];

  await stream.group('g').work((one) => void worked.push(one.text()), { stopWhenIdle: true });

  expect(worked).toEqual([body]);
  expect((await queue.get()).map((one) => one.text())).toEqual([body]);
  expect((await Array.fromAsync(stream.read())).map((one) => one.text())).toEqual([body]);
});

test.for(['raw', 'batch', 'sqs'])(
  'IN62: a webhook gets each body in the format %s',
  async (format) => {
    const texts: string[] = [];
    const hook = connect({ url: 'http://127.0.0.1:1' })
      .stream('s')
      .webhook((one) => void texts.push(one.text()), { secret: SECRET });

    for (const sent of BODIES) {
      const call = callOf({ format, secrets: [SECRET] }, [{ body: sent }]);
      const { body, headers } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
      const signed = { ...headers, ...webhookHeaders(call, body, Date.now()) };
      await hook(
        new Request('http://127.0.0.1/', {
          method: 'POST',
          body: Buffer.from(body),
          headers: signed,
        }),
      );
    }

    expect(texts).toEqual(BODIES);
  },
);
