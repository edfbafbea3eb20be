/** The health, metrics and identity endpoints. */
import type { Resource } from './resource.ts';

export interface Overview {
  readonly version: string;
  readonly started_at: number;
  readonly store: 'embedded' | 'aws';
  readonly streams: { readonly count: number; readonly has_more: boolean };
  readonly connections: number;
  /** On the `aws` store. An upgrade is needed, or waiting until `writable_at`, while `writable` is below `supported`. */
  readonly layout?: {
    readonly version: number;
    readonly writable: number;
    readonly supported: number;
    readonly writable_at: number | null;
  };
}

export interface DiskState {
  readonly refuses_publishes: boolean;
  /** Present for a data folder. */
  readonly free_bytes?: number;
  /** The size of the refused publish, if small ones still fit. */
  readonly refused_bytes?: number;
  /** A generous estimate of the space to free or add, so that the waiting dead letters and publishes fit. */
  readonly needed_bytes: number;
  /** The dead letters that wait for space. */
  readonly dead_letters: number;
  /** False if not all of them were measured, so that both figures may be too low. */
  readonly complete: boolean;
}

export class Service {
  readonly #root: Resource;

  constructor(root: Resource) {
    this.#root = root;
  }

  /** Retries like any request, so it also waits for a server that is starting. */
  health(check: 'live' | 'ready' = 'ready'): Promise<{ readonly status: string }> {
    return this.#root.at('health', check).call('GET');
  }

  overview(): Promise<Overview> {
    return this.#root.at('v1', 'overview').call('GET');
  }

  /** Whether the server refuses publishes for lack of space. Needs no scope. */
  disk(): Promise<DiskState> {
    return this.#root.at('v1', 'disk').call('GET');
  }

  /** The id of the service's data, which its backups and clones share. Each has its own `copy_id`, which 0.12.0 omits. Needs no scope. */
  store(): Promise<{ readonly id: string; readonly copy_id?: string }> {
    return this.#root.at('v1', 'store').call('GET');
  }

  whoami(): Promise<{
    readonly principal: string;
    readonly subject?: string;
    /** For an anonymous caller: what the service accepts. */
    readonly login_methods?: readonly ('token' | 'password')[];
    readonly permissions: readonly string[];
    readonly scopes?: readonly string[];
    /** Explains the effect of each scope that has a routing-key part. */
    readonly scope_notes?: readonly { readonly scope: string; readonly note: string }[];
  }> {
    return this.#root.at('v1', 'whoami').call('GET');
  }

  /** The OpenAPI document of this service's version. */
  openApi(): Promise<object> {
    return this.#root.at('v1', 'openapi.json').call('GET');
  }

  /** In the Prometheus text format. */
  metrics(): Promise<string> {
    return this.#root.at('metrics').text();
  }
}
