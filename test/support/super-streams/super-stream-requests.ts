/** One request for each status of the super stream routes. Assumes super stream `o`, with a publisher at epoch 5. */
import { READ_FORMATS } from '../../../lib/protocols/http/read/read-format.ts';
import type { Api, CallOptions } from '../api.ts';
import { numbered } from '../publish/publish-steps.ts';

export const SUPER = '/v1/super-streams/o';
const TOO_LONG = new Uint8Array(4_194_305);
const XML = { headers: { 'content-type': 'application/xml' }, body: '<a/>' };
const LATE = { text: 'a', key: 'b', delay_ms: 5 };

export async function prepareSuperStream(api: Api): Promise<void> {
  await api.call(`PUT ${SUPER}`, { body: { partitions: 2 } });
  const messages = numbered(8).map(({ text }) => ({ text, key: text }));
  const publisher = { publisher: 'p', publishing_id: 1, epoch: 5 };
  await api.call(`POST ${SUPER}/messages`, { body: { messages, ...publisher } });
}

const KEY_READS = [
  ...READ_FORMATS.map((as) => ({ as, limit: 1 })),
  { from: 'x' },
  { if_stream_id: 'other' },
  { from: 99, on_future: 'error' },
].map((parameters) => ({ key: numbered(1)[0].text, ...parameters }));
const PNG = { accept: 'image/png' };

export const SUPER_STREAM_REQUESTS: readonly (readonly [line: string, call?: CallOptions])[] = [
  [`PUT ${SUPER}`, { body: { partitions: 2 } }],
  ['PUT /v1/super-streams/made', { body: { binding_keys: ['a', ''], max_age: '1D' } }],
  [`PUT ${SUPER}`, { body: { partitions: 3 } }],
  [`PUT ${SUPER}`, { body: { partitions: 0 } }],
  [`PUT ${SUPER}`, { body: TOO_LONG }],
  [`PUT ${SUPER}`, XML],
  ['GET /v1/super-streams/none'],
  ...[{ body: { max_age: '1D' } }, { body: { partitions: 3 } }, { body: TOO_LONG }, XML].map(
    (call) => [`PATCH ${SUPER}`, call],
  ),
  ['PATCH /v1/super-streams/none', { body: { max_age: '1D' } }],
  ...KEY_READS.flatMap((body) => [
    [`GET ${SUPER}/messages?${new URLSearchParams(body)}`],
    [`POST ${SUPER}/read`, { body }],
  ]),
  [`GET ${SUPER}/messages?key=a`, { headers: PNG }],
  ...[{ body: { key: 'a' }, headers: PNG }, { body: TOO_LONG }, XML].map((call) => [
    `POST ${SUPER}/read`,
    call,
  ]),
  ['GET /v1/super-streams/none/messages?key=a'],
  ['POST /v1/super-streams/none/read', { body: { key: 'a' } }],
  [`DELETE ${SUPER}`],
  [`DELETE ${SUPER}?if_exists=1`],
  ['DELETE /v1/super-streams/none'],
  [`GET ${SUPER}/route?key=a`],
  [`GET ${SUPER}/route`],
  ['GET /v1/super-streams/none/route'],
  [`GET ${SUPER}/route?key=a`, { headers: { 'if-none-match': '*' } }],
  [`GET ${SUPER}/publishers/q`],
  [`POST ${SUPER}/messages`, { body: { messages: [{ text: 'a', key: 'a' }, LATE] } }],
  [`POST ${SUPER}/messages`, { body: { messages: [{ text: 'a' }] } }],
  ['POST /v1/super-streams/none/messages', { body: 'a' }],
  [`POST ${SUPER}/messages?key=a&publisher=p&publishing_id=9&epoch=4`, { body: 'a' }],
  [`POST ${SUPER}/messages`, { body: TOO_LONG }],
  [`POST ${SUPER}/messages`, { body: 'a', headers: { 'content-encoding': 'br' } }],
  ['DELETE /v1/streams/o-1'],
  ['PATCH /v1/streams/o-1', { body: { max_length: 1 } }],
];
