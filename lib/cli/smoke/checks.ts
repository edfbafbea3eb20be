/** The smoke checks. Most cover behaviour that depends on AWS itself and that an emulator cannot confirm. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect, isDeepStrictEqual } from 'node:util';
import { zstdCompressSync } from 'node:zlib';
import { EventParser } from '../../client/read/event-parser.ts';
import { StatusError, type Target } from './target.ts';

export interface CheckContext {
  readonly target: Target;
  /** The path of a new, empty stream. */
  readonly stream: string;
  readonly signal: AbortSignal;
  readonly isEmulated?: boolean;
}

export interface Check {
  readonly name: string;
  /** Where to look if it fails. */
  readonly hint: string;
  run(context: CheckContext): Promise<void>;
}

/** Thrown if a check does not apply to this kind of deployment. */
export class Skipped extends Error {}

export interface Page {
  readonly messages: readonly {
    offset: number;
    timestamp: number;
    text?: string;
    base64?: string;
  }[];
}

/** Well below the 15 s keep-alive ping, which would flush a buffered event. */
const FLUSH_MS_MAX = 8_000;

export const CHECKS: readonly Check[] = [
  {
    name: 'publish and read',
    hint: "Check the api function's log. A new bucket can report objects as missing for 15 minutes.",
    async run(context) {
      const { target, stream } = context;
      const text = 'naïve "text" 地震';
      const body = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
      await publish(context, { text });
      const headers = { 'content-type': 'application/octet-stream' };
      await target.request(`POST ${stream}/messages`, { headers, body });
      const { messages } = await target.json<Page>(`GET ${stream}/messages?from=0&body=base64`);
      const sent = [Buffer.from(text), body].map((bytes) => bytes.toString('base64'));
      expectEqual(
        'bodies',
        messages.map(({ base64 }) => base64),
        sent,
      );
    },
  },
  {
    name: 'truncated body',
    hint: "Early releases of Node 26 store part of such a body. Let Lambda update the functions' runtime.",
    async run({ target, stream }) {
      const frame = zstdCompressSync('one line of a log\n'.repeat(100));
      const headers = { 'content-type': 'application/octet-stream', 'content-encoding': 'zstd' };
      const body = Buffer.concat([frame, frame.subarray(0, -1)]);
      const { status } = await target
        .request(`POST ${stream}/messages`, { headers, body })
        .catch((error: unknown) => (error instanceof StatusError ? error : Promise.reject(error)));
      expectEqual('status for a truncated zstd body', status, 400);
    },
  },
  {
    name: 'empty responses',
    hint: 'Responses without messages must end. Otherwise readers hang at the end of a stream.',
    async run({ target, stream, signal }) {
      const complete = async (line: string, status: number, headers = {}) => {
        const response = await target.request(line, { signal, headers });
        await response.arrayBuffer();
        expectEqual(`status of ${line}`, response.status, status);
        return response;
      };
      for (const format of ['binary', 'ndjson', 'text']) {
        const response = await target.request(`GET ${stream}/messages?as=${format}`, { signal });
        await response.arrayBuffer();
        // A stream that ends without its prelude becomes a 200 without Varve's headers.
        expectEqual(
          `Varve-Next of an empty ${format} page`,
          response.headers.get('varve-next'),
          '0',
        );
      }
      const { headers } = await complete('HEAD openapi.json', 200);
      await complete('GET openapi.json', 304, { 'if-none-match': headers.get('etag') });
      await complete(`DELETE ${stream}`, 204);
    },
  },
  {
    name: 'escaped names',
    hint: 'A proxy or the signature check alters %2F, + or %25. Avoid those characters in names.',
    async run(context) {
      const { target, stream } = context;
      if (target.address.service === 'execute-api') throw new Skipped('an HTTP API decodes paths');
      if (context.isEmulated) throw new Skipped("the emulator's Function URL decodes paths");
      const name = encodeURIComponent('a/b+c %2F:é');
      await publish(context, { text: 'first' }, { text: 'second' });
      await target.json(`PUT ${stream}/consumers/${name}`, { next: 1 });
      const page = await target.json<Page>(`GET ${stream}/messages?consumer=${name}`);
      expectEqual('messages after the stored offset', texts(page), ['second']);
    },
  },
  {
    name: 'event flushing',
    hint: 'Live events are buffered on their way. Check for a proxy, or read with wait=20 instead.',
    async run(context) {
      const events = messageEvents(await openEventStream(context));
      for (const text of ['first-event', 'second-event']) {
        await publish(context, { text });
        const late = sleep(FLUSH_MS_MAX, undefined, { signal: context.signal });
        const event = await Promise.race([events.next(), late]);
        if (!event?.value?.includes(text)) {
          throw new Error(`${text} did not arrive within ${FLUSH_MS_MAX / 1_000} s`);
        }
      }
    },
  },
  {
    name: 'delayed message',
    hint: "Check the deliver function's log, and that Lambda is not throttling it.",
    async run(context) {
      const { target, stream, signal } = context;
      const { held } = await publish(context, { text: 'later', delay_ms: 1_000 });
      let page: Page;
      do {
        await sleep(250, undefined, { signal });
        page = await target.json<Page>(`GET ${stream}/messages?from=0&wait=2`);
      } while (page.messages.length === 0);
      expectEqual('messages', texts(page), ['later']);
      const dueMs = held?.[0]?.due ?? Number.POSITIVE_INFINITY;
      if (page.messages.some(({ timestamp }) => timestamp < dueMs)) {
        throw new Error('the message arrived early');
      }
    },
  },
  {
    name: 'group',
    hint: "Groups use DynamoDB transactions. Check the api function's log and role.",
    async run(context) {
      const { target } = context;
      const group = `${context.stream}/groups/workers`;
      const receive = (member: string) =>
        target.json<Page & { claim: string }>(`POST ${group}/receive`, { member, max: 1, wait: 5 });
      await publish(context, { text: 'one' }, { text: 'two' });
      await target.json(`PUT ${group}`, { backoff: { base: 0 } });
      const [first, second] = [await receive('a'), await receive('b')];
      await target.json(`POST ${group}/ack`, { claim: first.claim });
      await target.json(`POST ${group}/nack`, { claim: second.claim });
      const retry = await receive('a');
      expectEqual('deliveries', [first, second, retry].flatMap(texts), ['one', 'two', 'two']);
      await target.json(`POST ${group}/ack`, { claim: retry.claim });
      const { committed } = await target.json<{ committed: number }>(`GET ${group}`);
      expectEqual('committed offset', committed, 2);
    },
  },
];

export function publish(
  { target, stream }: CheckContext,
  ...messages: readonly object[]
): Promise<{ held?: readonly { due: number }[] }> {
  return target.json(`POST ${stream}/messages`, { messages });
}

async function openEventStream({ target, stream, signal }: CheckContext): Promise<Response> {
  try {
    return await target.request(`GET ${stream}/messages?from=0&as=sse`, { signal });
  } catch (cause) {
    if (!(cause instanceof StatusError) || cause.status !== 406) throw cause;
    throw new Skipped('this deployment buffers responses', { cause });
  }
}

async function* messageEvents({ body }: Response): AsyncGenerator<string, undefined> {
  const parser = new EventParser();
  for await (const chunk of body ?? []) {
    for (const { name, data } of parser.push(chunk)) {
      if (name === 'batch') yield Buffer.from(data).toString();
    }
  }
}

export function texts({ messages }: Page): readonly (string | undefined)[] {
  return messages.map(({ text }) => text);
}

export function expectEqual(subject: string, actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return;
  throw new Error(`${subject}: expected ${inspect(expected)}, got ${inspect(actual)}`);
}
