/** Verifies a push call to a URL, which is signed as in Standard Webhooks, and decodes it (SPEC LR16). */

import { encodeUtf8 } from '../../wire/bytes.ts';
import { FAILURE_STATUS, FAILURE_STATUS_HEADER } from '../../wire/failure-status.ts';
import { asFields } from '../../wire/fields.ts';
import { ignored, parseText } from '../resources/group-request.ts';
import { invalid } from '../shared/client-error.ts';
import { decodeBase64 } from '../shared/message-object.ts';
import { type Warn, warnOnce } from '../shared/options.ts';
import { rejectionOf } from '../work/nack.ts';
import { decodeEvent, decodeRaw, type PushedCall, type PushSource } from './pushed-call.ts';
import type { PushResult } from './pushed-work.ts';

export type WebhookSecret = string | undefined | readonly (string | undefined)[];

export type WebhookRequest = Pick<
  Request,
  'headers' | 'signal' | 'body' | 'bodyUsed' | 'arrayBuffer'
>;

/** Just above the largest push call, of 5 MB. */
const BODY_BYTES_MAX = 5 * 1024 * 1024;
const SECRET = /^whsec_((?:[A-Za-z\d+/]{4})+(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?)$/;
const AGE_SECONDS_MAX = 300;
/** The signed id tells the formats apart. Neither form has a dot, so the signed text splits in only one way. */
const RAW_ID = /^\w+-\d+-\d+$/;
const BATCH_ID = /^[0-9a-f]{32}$/;
const HMAC = { name: 'HMAC', hash: 'SHA-256' };

export function signingKeysOf(secret: WebhookSecret): readonly Uint8Array[] {
  const secrets = [secret].flat();
  if (secrets.length === 0 || !secrets.every(Boolean))
    throw invalid('secret', "secret is missing or empty; pass the push target's whsec_… key");
  return secrets.map((one) => {
    const base64 = SECRET.exec(String(one))?.[1];
    if (base64 !== undefined) return decodeBase64(base64);
    throw invalid(
      'secret',
      'secret must be whsec_ followed by base64; pass several secrets as an array',
    );
  });
}

/** Returns the call, or the response that refuses the request. */
export async function readWebhook(
  request: WebhookRequest,
  keys: readonly Uint8Array[],
  source: PushSource,
): Promise<PushedCall | Response> {
  const { headers } = request;
  const id = headers.get('webhook-id') ?? '';
  const timestamp = headers.get('webhook-timestamp') ?? '';
  const isRaw = RAW_ID.test(id);
  if (!(isRaw || BATCH_ID.test(id)) || !/^\d+$/.test(timestamp))
    return refusal(401, 'webhook-id and webhook-timestamp must be those of a push call of Varve');
  // biome-ignore lint/style/noRestrictedGlobals: a signature's age needs the wall clock.
  if (Math.abs(Date.now() / 1_000 - Number(timestamp)) > AGE_SECONDS_MAX)
    return refusal(401, "webhook-timestamp is more than 5 minutes off; check the receiver's clock");
  const given = headers.get('webhook-signature')?.split(' ');
  if (!given) return refusal(401, 'webhook-signature is missing; pass on all headers of the call');
  const body = await boundedBody(request);
  if (!body)
    return refusal(413, `the body exceeds ${BODY_BYTES_MAX} bytes, which no push call does`);
  const signed = await new Blob([encodeUtf8(`${id}.${timestamp}.`).slice(), body]).arrayBuffer();
  const expected = await Promise.all(keys.map((key) => signatureOf(signed, key)));
  if (!expected.some((own) => given.some((other) => isSameText(own, other))))
    return refusal(
      401,
      "webhook-signature does not match; give webhook() the target's secret, and the body's original bytes, which parsing changes",
    );
  try {
    if (isRaw) return decodeRaw({ id, headers, body }, source);
    return decodeEvent(parseText(body), source, body);
  } catch (error) {
    return refusal(400, `the push call is malformed: ${asFields(error)['message']}`);
  }
}

/** Undefined as soon as the body is too large. */
async function boundedBody(request: WebhookRequest): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (Number(request.headers.get('content-length')) > BODY_BYTES_MAX) return undefined;
  // The body of a polyfilled `Request` may not be a web stream.
  const reader = request.body?.getReader?.();
  if (!reader) return new Uint8Array(await request.arrayBuffer());
  const chunks: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  for (let step = await reader.read(); !step.done; step = await reader.read()) {
    bytes += step.value.length;
    if (bytes > BODY_BYTES_MAX) {
      reader.cancel().catch(ignored);
      return undefined;
    }
    chunks.push(step.value);
  }
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}

/** A failure gets its own status, so that it also counts if the body is lost. 0.12.0 would fail the whole call for it. */
export function responseOf(result: PushResult, { headers }: WebhookRequest): Response {
  const isUnderstood = headers.get(FAILURE_STATUS_HEADER) === String(FAILURE_STATUS);
  const status = isUnderstood && result.batchItemFailures.length > 0 ? FAILURE_STATUS : 200;
  return Response.json(result, { status });
}

/** For a mistake in the receiver's set-up. After a 503, messages wait and use no attempt. */
export function misconfigured(text: string, warn: Warn, cause?: unknown): Response {
  const detail = cause === undefined ? '' : `: ${rejectionOf(cause).reason}`;
  warnOnce(warn, `${text}${detail}`, text);
  return refusal(503, text);
}

function refusal(status: number, text: string): Response {
  return new Response(text, { status });
}

async function signatureOf(signed: ArrayBuffer, secret: Uint8Array): Promise<string> {
  // biome-ignore lint/style/noRestrictedGlobals: it signs, and draws no randomness.
  const { subtle } = crypto;
  const key = await subtle.importKey('raw', secret.slice(), HMAC, false, ['sign']);
  const digest = new Uint8Array(await subtle.sign(HMAC, key, signed));
  return `v1,${btoa(String.fromCharCode(...digest))}`;
}

/** Takes the same time wherever the texts differ. */
function isSameText(own: string, other: string): boolean {
  let difference = own.length ^ other.length;
  for (let at = 0; at < own.length; at++) difference |= own.charCodeAt(at) ^ other.charCodeAt(at);
  return difference === 0;
}
