/** Gives the IAM role of a request the scopes in its Parameter Store parameter (SPEC A17). */

import { LRUCache } from 'lru-cache';
import { type Principal, resolveScopes } from '../lib/core/access/permission.ts';
import { isWaiting } from '../lib/core/clock-skew.ts';
import type { Clock } from '../lib/ports/clock.ts';
import { LogError } from '../lib/services/shared/log-error.ts';
import { createSigner, sendPost } from '../lib/stores/aws/sdk/signed-post.ts';
import { asFields } from '../lib/wire/fields.ts';

export interface RoleSettings {
  /** A role's parameter is `PATH/ACCOUNT/ROLE`. */
  readonly path: string;
  readonly endpoint: string;
  readonly region: string;
}

interface ParameterResponse {
  readonly Parameter?: { readonly Value: string };
  readonly __type?: string;
}

interface Mapping {
  readonly scopes: string | undefined;
  readonly readMs: number;
  nextReadMs: number;
}

/** Only the role names that a parameter's name can contain. */
const SESSION = /^arn:([\w-]+):sts::(\d{12}):assumed-role\/([\w.-]+)\/[^/]+$/;
const FRESH_MS = 60_000;
const RETRY_MS = 5_000;
/** How long a mapping outlasts throttling or an outage of Parameter Store. */
const STALE_MS_MAX = 300_000;

export function createRoleScopes({ path, ...store }: RoleSettings, clock: Clock) {
  const readParameter = createParameterReader(store);
  const mappings = new LRUCache<string, Mapping>({ max: 1_000 });

  async function scopesIn(name: string): Promise<string | undefined> {
    const [known, readMs] = [mappings.get(name), clock.nowMs()];
    if (known && isWaiting(known.nextReadMs, readMs, FRESH_MS)) return known.scopes;
    try {
      const scopes = await readParameter(name);
      mappings.set(name, { scopes, readMs, nextReadMs: readMs + (scopes ? FRESH_MS : RETRY_MS) });
      return scopes;
    } catch (cause) {
      if (!known?.scopes || Math.abs(readMs - known.readMs) + RETRY_MS > STALE_MS_MAX)
        throw new LogError(`cannot read the parameter ${name}: ${asFields(cause)['message']}`, {
          code: 'unavailable',
          cause,
        });
      known.nextReadMs = readMs + RETRY_MS;
      return known.scopes;
    }
  }

  return async (callerArn = ''): Promise<Principal> => {
    const [, partition, account, role] = SESSION.exec(callerArn) ?? [];
    if (role === undefined)
      throw forbidden('this URL accepts only IAM roles whose names have letters, digits and _.-');
    const name = `${path}/${account}/${role}`;
    const scopes = await scopesIn(name);
    if (!scopes)
      throw forbidden(
        `the role ${role} has no scopes; put them in the parameter ${name}, in the stage's account and region`,
      );
    return {
      kind: 'token',
      isUser: true,
      isRole: true,
      subject: `arn:${partition}:iam::${account}:role/${role}`,
      expiresMs: Number.POSITIVE_INFINITY,
      ...resolveScopes(scopes.split(/\s+/), '/'),
    };
  };
}

function forbidden(reason: string): LogError {
  return new LogError(reason, { code: 'forbidden' });
}

function createParameterReader({
  endpoint,
  region,
}: Omit<RoleSettings, 'path'>): (name: string) => Promise<string | undefined> {
  const sign = createSigner({ service: 'ssm', region });
  const headers = {
    'content-type': 'application/x-amz-json-1.1',
    'x-amz-target': 'AmazonSSM.GetParameter',
  };
  return async (Name) => {
    const post = await sign({ url: new URL(endpoint), headers, body: JSON.stringify({ Name }) });
    const { status, text } = await sendPost(post);
    const { Parameter, __type: type = `status ${status}` }: ParameterResponse = JSON.parse(text);
    if (status === 200) return Parameter?.Value;
    if (type.endsWith('ParameterNotFound')) return undefined;
    throw new Error(type);
  };
}
