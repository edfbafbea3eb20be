/** The web pages that may call the server of `varve dev` (SPEC DV1, A6). */
import { quote } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import type { Context } from '../shared/context.ts';

const ANY_ORIGIN = 'would let every web page read and change the log; list the origins';

/** The flag replaces the variable, as for `varve serve`. The server validates the flag's origins. */
export function originsOf(context: Context, flags: readonly string[] | undefined): string[] {
  const lists = flags ?? [context.host.env['VARVE_CORS_ORIGINS'] || []].flat();
  const origins = lists.flatMap((list) => list.split(',').map((origin) => origin.trim()));
  const invalid = flags ? undefined : origins.find((text) => text !== '*' && !isOrigin(text));
  if (invalid !== undefined) {
    context.warn(
      `warning: VARVE_CORS_ORIGINS is ignored, because ${quote(invalid)} is not an origin; use only the scheme, host and port, as in http://localhost:5173`,
    );
    return [];
  }
  if (!origins.includes('*')) return origins;
  if (flags !== undefined)
    throw new UsageError(`--cors-origin * ${ANY_ORIGIN}, as in http://localhost:5173`);
  context.warn(`warning: VARVE_CORS_ORIGINS=* is ignored, because it ${ANY_ORIGIN}`);
  return [];
}

function isOrigin(text: string): boolean {
  return /^https?:/.test(text) && URL.canParse(text) && new URL(text).origin === text;
}

/** A server that was already running has origins of its own. */
export async function warnOfRefusedOrigins(
  context: Context,
  origins: readonly string[],
): Promise<void> {
  const { url } = context.address;
  for (const origin of origins) {
    // The next request reports a server that does not respond.
    const response = await fetch(`${url}/health/live`, { headers: { origin } }).catch(
      () => undefined,
    );
    if (response === undefined || response.headers.has('access-control-allow-origin')) continue;
    context.warn(
      `warning: the server at ${url} was already running, and does not allow ${origin}; restart it with --cors-origin ${origin}, or stop it so that varve dev starts one`,
    );
  }
}
