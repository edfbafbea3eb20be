/** Parses the access settings that the server and the functions share, and builds the authenticator (SPEC A9). */

import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { scopePrefixOf, type TokenPolicy } from '../../core/access/token-claims.ts';
import { fileText } from '../../core/text.ts';
import { parseDuration } from '../../core/values/duration.ts';
import type { Authenticator } from '../../services/access/authenticator.ts';
import type { TokenVerifier, VerifierDependencies } from '../../services/access/token-verifier.ts';
import type { UserDirectory } from '../../services/access/user-directory.ts';
import type { KeyLocation } from '../../system/key-source.ts';
import { createKeySource, isSecureUrl } from '../../system/key-source.ts';

export interface AccessConfig {
  readonly policy: TokenPolicy;
  readonly keys: KeyLocation;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** A configuration error that the user can fix. */
export class AccessConfigError extends Error {}

const ALGORITHMS = ['RS256', 'ES256', 'EdDSA'];
const SETTING =
  /^VARVE_(?:JWT_|JWKS|RESOURCE_SERVER_ID$|(?:NO_)?SCOPE_PREFIX$|ADDITIONAL_SCOPES_KEYS$)/;

/** Undefined only if no token setting is present, so that a partial configuration never runs unprotected. */
export function parseAccessConfig(environment: Environment): AccessConfig | undefined {
  const present = Object.keys(environment).find((name) => SETTING.test(name) && environment[name]);
  if (present === undefined) return undefined;
  const text = (name: string) => environment[`VARVE_${name}`]?.trim() || undefined;
  const list = (name: string) =>
    text(name)
      ?.split(/[\s,]+/)
      .filter(Boolean) ?? [];
  const [issuer, audiences] = [text('JWT_ISSUER'), list('JWT_AUDIENCE')];
  if (issuer === undefined || audiences.length === 0) {
    const missing = issuer === undefined ? 'VARVE_JWT_ISSUER' : 'VARVE_JWT_AUDIENCE';
    throw new AccessConfigError(`${missing} is required because ${present} is set`);
  }
  const algorithms = list('JWT_ALGORITHMS');
  if (algorithms.some((name) => !ALGORITHMS.includes(name))) {
    throw new AccessConfigError(`VARVE_JWT_ALGORITHMS may list only ${ALGORITHMS.join(', ')}`);
  }
  const tolerance = parseDuration(text('JWT_CLOCK_TOLERANCE') ?? 0);
  if (tolerance.kind === 'reject') {
    throw new AccessConfigError(`VARVE_JWT_CLOCK_TOLERANCE: ${tolerance.reason}`);
  }
  const noPrefix = text('NO_SCOPE_PREFIX') ?? 'false';
  if (noPrefix !== 'true' && noPrefix !== 'false')
    throw new AccessConfigError('VARVE_NO_SCOPE_PREFIX must be true or false');
  if (noPrefix === 'true' && text('SCOPE_PREFIX')) {
    throw new AccessConfigError(
      'VARVE_NO_SCOPE_PREFIX and VARVE_SCOPE_PREFIX are mutually exclusive',
    );
  }
  return {
    keys: keyLocation(issuer, text('JWKS_URL'), text('JWKS')),
    policy: {
      algorithms: algorithms.length > 0 ? algorithms : ['RS256'],
      issuer,
      audiences,
      audienceClaim: text('JWT_AUDIENCE_CLAIM') ?? 'aud',
      clockToleranceMs: tolerance.ms,
      resourceServerId: text('RESOURCE_SERVER_ID'),
      scopePrefix: scopePrefixOf(environment),
      additionalScopesKeys: list('ADDITIONAL_SCOPES_KEYS'),
      vhost: vhostOf(environment),
    },
  };
}

export function vhostOf(environment: Environment): string {
  return environment['VARVE_VHOST']?.trim() || '/';
}

/** Parses comma-separated lists of browser origins. `setting` names their source in errors. */
export function parseOrigins(lists: readonly string[], setting: string): readonly string[] {
  const origins = lists.flatMap((list) => list.split(',').map((part) => part.trim()));
  if (origins.includes('*') && origins.length > 1)
    throw new AccessConfigError(`${setting} * cannot be combined with other origins`);
  for (const text of origins) {
    const url = URL.parse(text);
    const origin = url && /^https?:$/.test(url.protocol) ? url.origin : undefined;
    if (text === '*' || text === origin) continue;
    throw new AccessConfigError(
      `${setting} ${JSON.stringify(text)} is not an origin; use only the scheme, host and port, as in ${origin ?? 'https://app.example'}`,
    );
  }
  return origins;
}

function keyLocation(
  issuer: string,
  url: string | undefined,
  inline: string | undefined,
): KeyLocation {
  if (url && inline)
    throw new AccessConfigError('VARVE_JWKS_URL and VARVE_JWKS are mutually exclusive');
  if (inline) return { kind: 'inline', value: inline };
  if (url === undefined) {
    if (isSecureUrl(issuer)) return { kind: 'discovery', value: issuer };
    throw new AccessConfigError(
      'VARVE_JWT_ISSUER must be an https URL for discovery; otherwise set VARVE_JWKS_URL',
    );
  }
  if (url.startsWith('file:///')) return { kind: 'file', value: fileURLToPath(url) };
  if (!url.includes('://')) return { kind: 'file', value: url };
  if (isSecureUrl(url)) return { kind: 'url', value: url };
  throw new AccessConfigError(
    'VARVE_JWKS_URL must be an https URL, a loopback http URL or a file path',
  );
}

export interface UsersConfig {
  readonly path: string;
  readonly vhost: string;
}

type Dependencies = Omit<VerifierDependencies, 'keys'>;

/** Undefined if there are neither tokens nor users. */
export async function openAuthenticator(
  { access, users }: { readonly access?: AccessConfig; readonly users?: UsersConfig },
  dependencies: Dependencies,
): Promise<Authenticator | undefined> {
  if (!access && !users) return undefined;
  // Imported lazily, like the sources, so that a server without authentication starts sooner.
  const { Authenticator } = await import('../../services/access/authenticator.ts');
  const sources = {
    tokens: access && (await openVerifier(access, dependencies)),
    users: users && (await openUsers(users, dependencies)),
  };
  return new Authenticator(sources, dependencies.clock);
}

async function openUsers(
  { path, vhost }: UsersConfig,
  dependencies: Dependencies,
): Promise<UserDirectory> {
  const { matchesHash, matchesSecret } = await import('../../system/password-hash.ts');
  const { UserDirectory } = await import('../../services/access/user-directory.ts');
  const source = { load: () => readFile(path).then(fileText), matches: matchesHash, matchesSecret };
  const users = new UserDirectory(vhost, { ...dependencies, source });
  await users.load().catch((cause: NodeJS.ErrnoException) => {
    const reason =
      cause.code === 'ENOENT'
        ? 'the file does not exist; create it with varve users add'
        : cause.message;
    throw new AccessConfigError(`--users ${path}: ${reason}`, { cause });
  });
  return users;
}

/** Local keys are checked now. Remote keys load on first use, so a provider outage does not prevent a start. */
export async function openVerifier(
  { policy, keys }: AccessConfig,
  dependencies: Dependencies,
): Promise<TokenVerifier> {
  // Imported lazily, so that a server without tokens does not load `jose`.
  const { TokenVerifier } = await import('../../services/access/token-verifier.ts');
  const verifier = new TokenVerifier(policy, { ...dependencies, keys: createKeySource(keys) });
  if (keys.kind === 'file' || keys.kind === 'inline') {
    await verifier.checkKeys().catch((cause: Error) => {
      const name = keys.kind === 'file' ? 'VARVE_JWKS_URL' : 'VARVE_JWKS';
      throw new AccessConfigError(`${name}: ${cause.message}`, { cause });
    });
  }
  return verifier;
}
