/** Gives the application the interface of `fetch`, for tests that need no socket. */
import { createApp } from '../../../lib/protocols/http/app.ts';
import { toPieces } from '../../../lib/protocols/http/read/live-body.ts';
import {
  type LiveBody,
  piecesOf,
  type WriteEvent,
} from '../../../lib/protocols/http/shared/response.ts';
import { linkAbort } from '../../../lib/wire/linked-abort.ts';

export function createFetchApp(http) {
  const app = createApp(http);
  return { fetch: async (...args) => toResponse(await app.handle(...args)) };
}

export function toResponse(response) {
  const { status, headers, body, live } = response;
  if (live) return new Response(streamOf(live), { status, headers });
  return new Response(body === undefined ? null : Buffer.concat(piecesOf(response)), {
    status,
    headers,
  });
}

function streamOf(body: LiveBody): ReadableStream<Uint8Array> {
  let live: { readonly end: () => void; readonly done: Promise<void> } | undefined;
  let isCancelled = false;
  let resume = () => {};

  function begin(controller: ReadableStreamDefaultController<Uint8Array>) {
    const { signal, end } = linkAbort(body.closing);
    const write: WriteEvent = (event) =>
      isCancelled
        ? undefined
        : new Promise((resolve) => {
            resume = resolve;
            for (const piece of toPieces(event)) controller.enqueue(piece);
          });
    const close = () => (isCancelled ? undefined : controller.close());
    const done = body
      .run(signal, write)
      .finally(end)
      .then(close, (error) => controller.error(error));
    return { end, done };
  }

  return new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        resume();
        live ??= begin(controller);
      },
      async cancel() {
        isCancelled = true;
        live?.end();
        resume();
        await live?.done;
      },
    },
    { highWaterMark: 0 },
  );
}
