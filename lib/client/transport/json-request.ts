/** Sends a JSON request, and reports the warnings of its body and its response. */

import { splitClaim } from '../../wire/binary-claim.ts';
import type { DeliveryTools } from '../publish/publish-delivery.ts';
import { reportNamedWarnings } from '../resources/named-warnings.ts';
import { requireJsonSafe } from '../shared/options.ts';
import type { ClientRequest } from './transport.ts';

/** Encodes `body` at once, unless it is JSON text. Each call of the result makes one attempt. */
export function jsonRequest(
  { transport, warn }: Pick<DeliveryTools, 'transport' | 'warn'>,
  request: Omit<ClientRequest, 'body' | 'signal'>,
  body: object | string | undefined,
): (signal: AbortSignal) => Promise<Uint8Array> {
  const content = body && {
    headers: { ...request.headers, 'content-type': 'application/json' },
    body: new TextEncoder().encode(jsonText(body)),
  };
  return async (signal) => {
    const { bytes } = await transport.exchange({ ...request, ...content, signal });
    reportNamedWarnings(parseIfWarning(bytes), request.path, warn);
    return bytes;
  };
}

export function jsonText(body: object | string): string {
  if (typeof body === 'string') return body;
  requireJsonSafe(body);
  return JSON.stringify(body);
}

/** The caller's decoder reports a malformed response. */
function parseIfWarning(bytes: Uint8Array): unknown {
  const text = new TextDecoder().decode(splitClaim(bytes).json);
  try {
    return text.includes('"warnings"') ? JSON.parse(text) : undefined;
  } catch {
    return undefined;
  }
}
