/** One request for each status of the exchange routes. Assumes exchange `e`, bound to stream `s`. */
import type { CallOptions } from '../api.ts';

const TOO_LONG = new Uint8Array(4_194_305);
const XML = { headers: { 'content-type': 'application/xml' }, body: '<a/>' };
export const EXCHANGE = '/v1/exchanges/e';
export const BINDING = { destination_type: 'stream', destination: 's', routing_key: 'k' };
const BOUND = `${EXCHANGE}/bindings`;
/** One routing key over the limit. */
const COPIES = { CC: Array.from({ length: 1_001 }, (_, at) => `k${at}`) };

/** `HUNDRED_LATE` is one delayed message over the limit of a request. */
export const LATE = { text: 'a', delay_ms: 5 };
export const HUNDRED_LATE = Array.from({ length: 100 }, () => LATE);

export const EXCHANGE_REQUESTS: readonly (readonly [line: string, call?: CallOptions])[] = [
  [`PUT ${EXCHANGE}`, { body: { type: 'topic' } }],
  ['PUT /v1/exchanges/f', { body: { type: 'headers', arguments: { 'x-match': 'any' } } }],
  [`PUT ${EXCHANGE}`, { body: { type: 'foo' } }],
  [`PUT ${EXCHANGE}`, { body: { type: 'topic', internal: true } }],
  ['PUT /v1/exchanges/amq.default', { body: { type: 'topic' } }],
  [`PUT ${EXCHANGE}`, { body: TOO_LONG }],
  [`PUT ${EXCHANGE}`, XML],
  ['GET /v1/exchanges/f'],
  ['GET /v1/exchanges/amq.default'],
  [`DELETE ${EXCHANGE}`],
  [`DELETE ${EXCHANGE}?if_exists=1`],
  ['DELETE /v1/exchanges/f'],
  ['GET /v1/exchanges/f/bindings'],
  [`POST ${BOUND}`, { body: BINDING }],
  [`POST ${BOUND}`, { body: { ...BINDING, routing_key: 'l', arguments: { a: [1] } } }],
  [`POST ${BOUND}`, { body: { ...BINDING, destination: 't' } }],
  [`POST ${BOUND}`, { body: { ...BINDING, destination_type: 'topic' } }],
  ['POST /v1/exchanges/amq.default/bindings', { body: BINDING }],
  [`POST ${BOUND}`, { body: TOO_LONG }],
  [`POST ${BOUND}`, XML],
  [`DELETE ${BOUND}/stream/s/k`],
  [`DELETE ${BOUND}/topic/s/k`],
  ['DELETE /v1/exchanges/f/bindings/stream/s/k'],
  [`POST ${EXCHANGE}/messages`, { body: { messages: [{ text: 'a', routing_key: 'k' }] } }],
  [`POST ${EXCHANGE}/messages`, { body: { messages: [{ text: 'a', headers: COPIES }] } }],
  ['POST /v1/exchanges/internal/messages', { body: 'a' }],
  ['POST /v1/exchanges/f/messages', { body: 'a' }],
  [`POST ${EXCHANGE}/messages`, { body: TOO_LONG }],
  [`POST ${EXCHANGE}/messages`, { body: 'a', headers: { 'content-encoding': 'br' } }],
  ['POST /v1/exchanges/holding/messages', { body: { messages: [LATE] } }],
  ['POST /v1/exchanges/holding/messages', { body: { messages: HUNDRED_LATE } }],
];
