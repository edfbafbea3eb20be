/** A running Varve that may hold real data. Creates resources under unique names and deletes only those. */

import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { signedFetch } from '../../client/aws.ts';
import { withLogin, withToken } from '../../client/transport/token.ts';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import type { Address } from '../shared/address.ts';
import { describeError } from '../shared/interruption.ts';

const TIMEOUT_MS = 30_000;

export function fetchFor({ service, token, login }: Address): typeof fetch {
  if (token) return withToken(fetch, token);
  if (login) return withLogin(fetch, login);
  if (service === undefined) return fetch;
  const { credentials } = proxyConfig(process.env);
  return signedFetch({ service, ...(credentials && { credentials }) });
}

export class StatusError extends Error {
  readonly status: number;

  constructor(line: string, status: number, body: string) {
    super(`${line} returned ${status}: ${body.trim().slice(0, 300)}`);
    this.status = status;
  }
}

export class Target implements AsyncDisposable {
  readonly address: Address;
  readonly fetch: typeof fetch;
  readonly #prefix: string;
  readonly #created = new Map<string, Promise<unknown>>();
  #disposed = false;

  constructor(address: Address, purpose: string, send = fetchFor(address)) {
    this.address = address;
    this.fetch = send;
    this.#prefix = `${purpose}-${randomBytes(6).toString('hex')}`;
  }

  /** Sends a request such as `GET streams`, relative to `/v1/`. Throws unless the status is 2xx or 304. */
  async request(line: string, init: RequestInit = {}): Promise<Response> {
    const [method = '', path] = line.split(' ');
    const signal = init.signal ?? AbortSignal.timeout(TIMEOUT_MS);
    const response = await this.fetch(`${this.address.url}/v1/${path}`, {
      ...init,
      method,
      signal,
    });
    if (response.ok || response.status === 304) return response;
    throw new StatusError(line, response.status, await response.text());
  }

  async json<T>(line: string, body?: object): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const response = await this.request(line, body && { headers, body: JSON.stringify(body) });
    return (await response.json()) as T;
  }

  /** Throws an error that suggests a fix if the API cannot be called. */
  async checkAccess(): Promise<void> {
    try {
      const { items } = await this.json<{ items?: unknown }>('GET streams?limit=1');
      if (!Array.isArray(items)) throw new Error('the response is not a list of streams');
    } catch (cause) {
      const { url, service } = this.address;
      const fix = service
        ? "check the credentials, and that they have the stack's ClientPolicyArn policy"
        : 'behind IAM, add --sign lambda or --sign execute-api';
      const isDenied = cause instanceof StatusError && cause.status === 403;
      throw new Error(`cannot call Varve at ${url}${isDenied ? ` (${fix})` : ''}`, { cause });
    }
  }

  /** Returns the resource's full name. */
  async create(kind: 'streams' | 'exchanges', suffix: string, settings?: object): Promise<string> {
    if (this.#disposed) throw new Error('cleanup has started');
    const name = `${this.#prefix}-${suffix}`;
    const creating = this.json(`PUT ${kind}/${name}`, settings);
    // Recorded before the response: a request that fails may still take effect.
    this.#created.set(`${kind}/${name}`, creating);
    await creating;
    return name;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed = true;
    await Promise.allSettled(this.#created.values());
    const failures: string[] = [];
    for (const path of [...this.#created.keys()].reverse()) {
      await this.request(`DELETE ${path}`).catch((error: unknown) => {
        if (error instanceof StatusError && error.status === 404) return;
        failures.push(`could not delete ${path}: ${describeError(error)}`);
      });
    }
    if (failures.length > 0) throw new Error(failures.join('\n'));
  }
}
