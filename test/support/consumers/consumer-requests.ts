/** One request for each status of the publisher and consumer routes. Assumes stream `s` and publisher `p`. */
import type { CallOptions } from '../api.ts';
import { STREAM } from '../publish/publish-steps.ts';

const TOO_LONG = new Uint8Array(4_194_305);
const XML = { headers: { 'content-type': 'application/xml' }, body: '<a/>' };

export const CONSUMER_REQUESTS: readonly (readonly [line: string, call?: CallOptions])[] = [
  [`GET ${STREAM}/publishers`],
  ['GET /v1/streams/t/publishers'],
  [`GET ${STREAM}/publishers/p`],
  [`GET ${STREAM}/publishers/q`],

  [`GET ${STREAM}/consumers`],
  ['GET /v1/streams/t/consumers'],
  [`GET ${STREAM}/consumers/d`],
  [`GET ${STREAM}/consumers/amq.x`],
  [`PUT ${STREAM}/consumers/c`, { body: { next: 3 } }],
  [`PUT ${STREAM}/consumers/c`, { body: { next: 99 } }],
  ['PUT /v1/streams/t/consumers/c', { body: { next: 3 } }],
  [`PUT ${STREAM}/consumers/c`, { body: TOO_LONG }],
  [`PUT ${STREAM}/consumers/c`, XML],
  [`POST ${STREAM}/consumers/c/ack`, { body: { through: 3 } }],
  [`POST ${STREAM}/consumers/c/ack`, { body: { through: 99 } }],
  ['POST /v1/streams/t/consumers/c/ack', { body: { through: 3 } }],
  [`POST ${STREAM}/consumers/c/ack`, { body: TOO_LONG }],
  [`POST ${STREAM}/consumers/c/ack`, XML],
  [`DELETE ${STREAM}/consumers/c`],
  [`DELETE ${STREAM}/consumers/d`],
  [`DELETE ${STREAM}/consumers/c?if_exists=1`],
];
