/** The built API function behind an HTTP API, which buffers responses and limits their size. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { call, jsonOf, serveFunction } from '../support/lambda/function-front.ts';
import type { RunningFront } from '../support/lambda/lambda-runtime.ts';

let front: RunningFront;

beforeAll(async () => {
  front = await serveFunction('http-api');
});
afterAll(() => front.close());

const MIB = 1024 * 1024;

let streams = 0;
async function emptyStream(): Promise<string> {
  const stream = `/v1/streams/api-${++streams}`;
  await call(front, `PUT ${stream}`);
  return stream;
}

interface ReadPage {
  readonly messages: readonly { readonly offset: number; readonly base64?: string }[];
  readonly next: number;
  readonly tail: number;
}

/** Reads all pages by following `next`. */
async function walk(stream: string, query: string): Promise<readonly ReadPage[]> {
  const pages: ReadPage[] = [];
  for (let from = 0, tail = 1; from < tail;) {
    const response = await call(front, `GET ${stream}/messages?from=${from}&${query}`);
    if (response.status !== 200) throw new Error(`no page: ${response.text}`);
    const page: ReadPage = JSON.parse(response.text);
    pages.push(page);
    [from, tail] = [page.next, page.tail];
  }
  return pages;
}

describe('behind an HTTP API', () => {
  test('P8: published text and bytes can be read', async () => {
    const stream = await emptyStream();
    await call(front, `POST ${stream}/messages`, { body: 'ä' });
    const headers = { 'content-type': 'image/png' };
    await call(front, `POST ${stream}/messages`, { body: Uint8Array.of(0, 255, 128), headers });
    const page = jsonOf(await call(front, `GET ${stream}/messages`));
    const binary = await call(front, `GET ${stream}/messages?as=binary`);

    expect(page).toMatchObject({ messages: [{ text: 'ä' }, { base64: 'AP+A' }] });
    expect(Number(binary.headers['content-length'])).toBe(binary.bytes.length);
  });

  test.each(['as=sse', 'as=text&follow=true', 'as=ndjson&follow=true'])(
    'LR4: live reads are 406, and the error suggests wait: %s',
    async (query) => {
      const stream = await emptyStream();
      const response = await call(front, `GET ${stream}/messages?${query}`);

      expect(response.status).toBe(406);
      expect(jsonOf(response)).toMatchObject({ code: 'not_acceptable', field: 'wait' });
    },
  );

  test("LR1: a long poll ends at a message, or at the function's wait limit", async () => {
    const stream = await emptyStream();
    const [waited] = await Promise.all([
      call(front, `GET ${stream}/messages?wait=20`),
      call(front, `POST ${stream}/messages`, { body: 'a' }),
    ]);
    const idle = await call(front, `GET ${stream}/messages?from=next&wait=20`);

    expect(jsonOf(waited)).toMatchObject({ messages: [{ text: 'a' }] });
    expect(jsonOf(idle)).toMatchObject({ messages: [], next: 1, poll_after_ms: 0 });
  });

  test('LR4: pages are truncated to the response limit, and paging skips nothing', async () => {
    const stream = await emptyStream();
    const headers = { 'content-type': 'application/octet-stream' };
    const body = Buffer.alloc(MIB - 1024, 255);
    for (let count = 0; count < 5; count++) {
      await call(front, `POST ${stream}/messages`, { body, headers });
    }
    const pages = await walk(stream, 'max_bytes=4194304');
    const messages = pages.flatMap((page) => page.messages);

    expect(pages.map((page) => page.messages.length)).toEqual([3, 2]);
    expect(messages.map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4]);
    expect(messages.every(({ base64 }) => base64 === body.toString('base64'))).toBe(true);
  });

  test('LR4 P6: the largest message fits, even with worst-case JSON escaping', async () => {
    const stream = await emptyStream();
    const body = '\u0001'.repeat(MIB - 64);
    const published = await call(front, `POST ${stream}/messages`, { body });
    const [page] = await walk(stream, 'max_bytes=4194304');

    expect(published.status).toBe(200);
    expect(page?.messages[0]?.base64).toBe(Buffer.from(body).toString('base64'));
  });

  test('P6: a request of 4 MiB is accepted, and one that the ingress rejects stores nothing', async () => {
    const stream = await emptyStream();
    const headers = { 'content-type': 'application/vnd.varve.messages+ndjson' };
    const line = `${JSON.stringify({ text: 'a'.repeat(MIB - 1024) })}\n`;
    const taken = await call(front, `POST ${stream}/messages`, { body: line.repeat(4), headers });
    const rejected = await call(front, `POST ${stream}/messages`, {
      body: line.repeat(6),
      headers,
    });

    expect([taken.status, rejected.status]).toEqual([200, 413]);
    expect(jsonOf(await call(front, `GET ${stream}`))).toMatchObject({ next: 4 });
  });

  test.each(['a%20b', 'a%252Fb', '%C3%A4', 'a%23b', 'a%5Cb', '%25'])(
    'P9: a name survives the ingress decoding its path: %s',
    async (sent) => {
      const name = decodeURIComponent(sent);

      expect(jsonOf(await call(front, `PUT /v1/streams/${sent}`))).toMatchObject({ name });
    },
  );

  test('HEAD and responses without a body keep their status', async () => {
    const stream = await emptyStream();

    expect(await call(front, `HEAD ${stream}`)).toMatchObject({ status: 200, text: '' });
    expect((await call(front, `DELETE ${stream}`)).status).toBe(204);
  });

  test('an error is a problem document with its request id', async () => {
    const response = await call(front, 'GET /v1/nothing', { headers: { 'x-request-id': 'mine' } });

    expect(response.headers).toMatchObject({ 'content-type': 'application/problem+json' });
    expect(jsonOf(response)).toMatchObject({ code: 'not_found', status: 404, request_id: 'mine' });
  });
});
