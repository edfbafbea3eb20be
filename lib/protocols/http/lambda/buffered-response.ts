/**
 * Encodes a buffered Lambda response. The runtime serializes it as JSON of at most 6 MB, so base64 is used when
 * it is shorter than the escaped text.
 */
import { isUtf8 } from 'node:buffer';
import { type PlainResponse, piecesOf, type ResponseHeaders } from '../shared/response.ts';

export interface BufferedResponse {
  readonly statusCode: number;
  readonly headers: ResponseHeaders;
  readonly body: string;
  readonly isBase64Encoded: boolean;
}

/** Leaves the rest of the 6 MB for headers (SPEC LR4). */
const ENCODED_BYTES_MAX = 5.5 * 1024 * 1024;

/** Base64 is the worst case. */
export const BUFFERED_BODY_BYTES_MAX = (ENCODED_BYTES_MAX / 4) * 3;

/** Routes return no live body behind a buffering gateway. */
export function bufferResponse(response: PlainResponse): BufferedResponse {
  return {
    statusCode: response.status,
    headers: response.headers,
    ...encodeBody(Buffer.concat(piecesOf(response))),
  };
}

function encodeBody(bytes: Buffer): Pick<BufferedResponse, 'body' | 'isBase64Encoded'> {
  const encodedLength = Math.ceil(bytes.length / 3) * 4;
  if (isUtf8(bytes)) {
    const text = bytes.toString('utf8');
    const isShorter = Buffer.byteLength(JSON.stringify(text)) - 2 <= encodedLength;
    if (isShorter) return { body: text, isBase64Encoded: false };
  }
  return { body: bytes.toString('base64'), isBase64Encoded: true };
}
