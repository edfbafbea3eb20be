/** A write through a URL that redirects: `fetch` repeats a POST as a GET after 301 or 302, and keeps it after 307 or 308. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, vi } from 'vitest';
import { type Client, connect } from '../../lib/client/connect.ts';
import { inProcess } from '../support/api-test.ts';
import { listen } from '../support/http/listen.ts';

const test = inProcess('a server of its own');
const MESSAGE = { key: 'k', text: 'a' };

const WRITES: Readonly<Record<string, (varve: Client) => Promise<unknown>>> = {
  bind: (varve) => varve.exchange('x').bind({ destination: 's' }),
  apply: (varve) => varve.definitions.apply({ streams: [{ name: 'new' }] }),
  'dry run': (varve) => varve.definitions.apply({ streams: [] }, { dryRun: true }),
  stream: (varve) => varve.stream('s').publish(MESSAGE),
  create: (varve) => varve.stream('s').publish(MESSAGE, { create: true }),
  together: (varve) => Promise.all([1, 2].map(() => varve.stream('s').publish(MESSAGE))),
  publisher: (varve) => varve.publisher({ stream: 's' }).publish(MESSAGE),
  'named publisher': (varve) => varve.publisher({ stream: 's', name: 'p' }).publish(MESSAGE),
  queue: (varve) => varve.queue('q').publish(MESSAGE),
  exchange: (varve) => varve.exchange('x').publish(MESSAGE),
  'super stream': (varve) => varve.superStream('ss').publish(MESSAGE),
};

async function startFront(api, status: number): Promise<Record<'url' | 'finalUrl', string>> {
  const listening = await listen(api);
  const front = createServer(({ url }, response) =>
    response.writeHead(status, { location: `http://127.0.0.1:${listening.port}${url}` }).end(),
  );
  await once(front.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    front.close();
    await listening[Symbol.asyncDispose]();
  });
  return {
    url: `http://127.0.0.1:${front.address().port}`,
    finalUrl: `http://127.0.0.1:${listening.port}`,
  };
}

async function redirectedClient(api, status: number): Promise<Client> {
  const { url } = await startFront(api, status);
  const varve = connect({ url, transport: 'fetch', retry: { attempts: 1 } });
  await varve.stream('s').declare();
  await varve.queue('q').declare();
  await varve.exchange('x').declare({ type: 'fanout' });
  await varve.superStream('ss').declare({ partitions: 1 });
  return varve;
}

test.for([301, 302])(
  'LR28: a write through %i fails, and names the redirect',
  async (status, { api }) => {
    const varve = await redirectedClient(api, status);
    for (const [name, write] of Object.entries(WRITES))
      expect.soft(await write(varve).then(() => 'resolved', String), name).toMatch(/redirect.*308/);
    expect(await varve.stream('s').describe()).toMatchObject({ next: 0 });
  },
);

test.for([307, 308])('LR28: a write through %i works', async (status, { api }) => {
  const varve = await redirectedClient(api, status);
  for (const write of Object.values(WRITES)) await write(varve);
  expect(await varve.stream('s').describe()).toMatchObject({ next: 7 });
  expect(await varve.stream('new').describe()).toMatchObject({ next: 0 });
});

test.for([301, 308])(
  'LR24: in Node, %i is refused at once with the final URL',
  async (status, { api }) => {
    const { url, finalUrl } = await startFront(api, status);
    const onRetry = vi.fn();

    await expect(connect({ url, onRetry }).stream('s').declare()).rejects.toMatchObject({
      message: expect.stringMatching(`set url to ${finalUrl}$`),
      sideEffects: 'none',
    });
    expect(onRetry).not.toHaveBeenCalled();
  },
);
