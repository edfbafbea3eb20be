/** The push target of a group or queue: the function or URL that Varve calls with its messages (SPEC PU1). */

import { asFields } from '../../wire/fields.ts';
import { type ConsentOptions, withConsent } from '../resources/consent.ts';
import { declarationOf } from '../resources/declaration.ts';
import type { Duration } from '../resources/group-settings.ts';
import {
  type DeleteOptions,
  type Resource,
  type UpdateOptions,
  updateQuery,
} from '../resources/resource.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import type { JsonMembers } from '../shared/message.ts';
import { apiFields, rejectNull } from '../shared/options.ts';

/** `null` restores a setting's default. */
export interface PushOptions {
  /** `sqs` by default for a function, and `raw`, one message's body, for a URL. */
  readonly format?: 'sqs' | 'batch' | 'raw' | null;
  /** Messages per call, and always 1 for `raw`. If unset it is 10, and the calls to `handler()` grow with a backlog. */
  readonly batchSize?: number | null;
  /** How long to wait for a full batch, up to 20 s. */
  readonly batchWindow?: Duration | null;
  /** Open calls, 10 by default. */
  readonly concurrency?: number | null;
  /** Spaces the calls evenly. `per` is one second by default. */
  readonly rate?: { readonly calls: number; readonly per?: Duration } | null;
  /** 30 s by default. Set it above the handler's own timeout. */
  readonly timeout?: Duration | null;
  /** One or two `whsec_…` keys that sign calls to a URL. If omitted, the keys stay or one is generated. */
  readonly secrets?: readonly string[] | null;
  /** The `Authorization` header of calls to a URL. */
  readonly authorization?: string | null;
  /** Further headers of calls to a URL, as secret as `authorization`. An update replaces all of them. */
  readonly headers?: Readonly<Record<string, string>> | null;
  readonly paused?: boolean | null;
}

/** `function` is a Lambda function's name or ARN, with an optional alias. */
export type PushSettings = PushOptions & ({ readonly function: string } | { readonly url: string });

/** Error details from a push target's response. */
export interface HandlerError {
  /** The type and the shortened message of a function's error. */
  readonly type?: string;
  readonly message?: string;
  /** Finds the invocation in the function's logs. */
  readonly request_id?: string;
  /** The start of a URL's response. Needs `tag:push`. */
  readonly response?: string;
}

export interface PushStatus {
  readonly state: 'idle' | 'running' | 'unavailable' | 'paused';
  /** When an unavailable target is called again, in epoch milliseconds. */
  readonly retry_at: number | null;
  /** Set if every call has failed since this time. */
  readonly failing_since?: number;
  readonly last_error: {
    readonly at: number;
    readonly code: string;
    readonly error?: HandlerError;
  } | null;
  /** With `fairness: 'key'`, up to five keys that have messages and whose calls keep failing. Only in a description. */
  readonly failing_keys?: readonly {
    /** Null for the messages without a key. */
    readonly key: string | null;
    readonly stream: string;
    /** A message of the key that keeps failing. */
    readonly offset: number;
    readonly failing_since: number;
    /** Retries get only probes, until a call of any key succeeds. */
    readonly probed: boolean;
    readonly last_error: NonNullable<PushStatus['last_error']>;
  }[];
  /** While slow calls hold up other keys: up to five keys of those calls. Only in the description of a fair group or queue. */
  readonly slow_keys?: readonly {
    /** Null for the messages without a key. */
    readonly key: string | null;
    /** Its messages in slow calls. */
    readonly inflight: number;
  }[];
  /** The latest ten messages that the target refuses while it takes others, or that are too large to send. */
  readonly refused_messages?: readonly {
    readonly stream: string;
    readonly offset: number;
    readonly code: string;
    /** Null if the message is dead. */
    readonly retry_at: number | null;
  }[];
}

export interface PushInfo {
  readonly function: string | null;
  /** Cut to its origin for a caller without `tag:push`. */
  readonly url: string | null;
  readonly format: 'sqs' | 'batch' | 'raw';
  readonly batch_size: number | null;
  readonly batch_window: string;
  readonly concurrency: number;
  readonly rate: { readonly calls: number; readonly per: string } | null;
  readonly timeout: string;
  readonly paused: boolean;
  readonly has_authorization: boolean;
  readonly has_headers: boolean;
  /** Only in the result of the call that generated the key. */
  readonly secrets?: readonly string[];
  readonly status: PushStatus;
  /** Only in the result of `set`: the unfinished messages that the target starts with, before a group's filter. */
  readonly backlog?: number;
}

interface SetOptions extends ConsentOptions {
  /** Rejects with `push_enabled` instead of replacing a target that has another destination. */
  readonly ifAbsent?: boolean;
}

const CREDENTIALS = ['authorization', 'headers'];

/** The settings that return to their default when `set` omits them, apart from the credentials. */
const DEFAULTS: Required<Omit<PushOptions, 'secrets' | 'paused' | 'authorization' | 'headers'>> = {
  format: null,
  batchSize: null,
  batchWindow: null,
  concurrency: null,
  rate: null,
  timeout: null,
};

/** The update that does what setting `body` would, but keeps the credentials that `description` says are set. */
function replacingUpdate({ paused, ...body }: JsonMembers, description: object): object {
  const unset = CREDENTIALS.filter((name) => asFields(description)[`has_${name}`] === false);
  const cleared = Object.fromEntries(unset.map((name) => [name, null]));
  return { ...apiFields(DEFAULTS), ...cleared, ...body, paused: paused ?? undefined };
}

/** Whether an update failed because there is no target with that destination. */
function isOtherTarget(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  const { field } = error.details;
  return error.code === 'push_not_found' || field === 'url' || field === 'function';
}

export class Push {
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** Creates or replaces the target. If a generated key is lost, `update({ secrets: null })` makes another. Also takes a description. */
  async set(settings: PushSettings | PushInfo, options: SetOptions = {}): Promise<PushInfo> {
    const body = settings && declarationOf('push', settings);
    const hidden = CREDENTIALS.find((name) => asFields(settings)[`has_${name}`] && !(name in body));
    const { acceptLoss, ...query } = rejectNull(options);
    if (hidden === undefined)
      return await withConsent(acceptLoss, (consent) =>
        this.#resource.call('PUT', { body, query: { ...query, ...consent } }),
      );
    // Replacing the target would clear the credentials that its description leaves out.
    try {
      return await this.#resource.call('PATCH', { body: replacingUpdate(body, settings) });
    } catch (error) {
      if (!isOtherTarget(error)) throw error;
      const message = `a description omits ${hidden}, which only its own target keeps; set ${hidden} again, or to null`;
      throw invalid(hidden, message, error);
    }
  }

  /** Changes only the given settings. `secrets: null` generates a new key. */
  update(settings: PushOptions, options?: UpdateOptions): Promise<PushInfo> {
    return this.#resource.call('PATCH', { query: updateQuery(options), body: settings });
  }

  describe(): Promise<PushInfo> {
    return this.#resource.call('GET');
  }

  /** Open calls finish, and messages accumulate. */
  pause(): Promise<PushInfo> {
    return this.update({ paused: true });
  }

  /** Also ends the backoff of an unavailable target. */
  resume(): Promise<PushInfo> {
    return this.update({ paused: false });
  }

  /** The messages stay, and can be received again. */
  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }
}
