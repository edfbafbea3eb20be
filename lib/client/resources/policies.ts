/** Policies, and the export and import of definitions. */

import { rejectNull, type Warning, warningsOf } from '../shared/options.ts';
import { jsonText } from '../transport/json-request.ts';
import { notWritten } from '../transport/redirects.ts';
import { type ConsentOptions, withConsent } from './consent.ts';
import { declarationOf } from './declaration.ts';
import {
  checkedPreview,
  type Preview,
  previewChange,
  type Removals,
  type Repeat,
} from './preview.ts';
import type { ChangeOptions, DeleteOptions, Resource } from './resource.ts';

type Settings = { readonly [name: string]: unknown };

export interface PolicyDeclaration {
  /** RE2 syntax, searched for in each resource name. */
  readonly pattern: string;
  /** Keys as in the API, such as `max-length`. */
  readonly definition: Settings;
  /** One kind, or several separated by commas. */
  readonly applyTo?:
    | 'all'
    | 'streams'
    | 'queues'
    | 'standard_queues'
    | 'priority_queues'
    | 'classic_queues'
    | 'quorum_queues'
    | 'exchanges'
    | `${string},${string}`;
  readonly priority?: number;
}

export interface PolicyEntry extends Required<Omit<PolicyDeclaration, 'applyTo'>> {
  readonly name: string;
  readonly apply_to: NonNullable<PolicyDeclaration['applyTo']>;
}

export interface PolicyDescription extends PolicyEntry {
  readonly rollout: {
    readonly complete: boolean;
    readonly checked: number;
    readonly changed: number;
  };
}

export class Policy {
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** Creates or replaces the policy. */
  set(declaration: PolicyDeclaration, options?: ChangeOptions): Promise<PolicyDescription> {
    const body = declaration && declarationOf('policy', declaration);
    return this.#resource.change('PUT', body, options);
  }

  /** Estimates the messages that `set` would remove, and changes nothing. */
  previewSet(declaration: PolicyDeclaration): Promise<Preview> {
    return previewChange(this.#resource, declaration && declarationOf('policy', declaration));
  }

  /** The same for `delete`, after which another policy can apply. */
  async previewDelete(options: DeleteOptions = {}): Promise<Preview> {
    const deletion = this.#resource.at('preview-deletion');
    return checkedPreview(await deletion.call<Preview>('POST', { query: options }));
  }

  describe(): Promise<PolicyDescription> {
    return this.#resource.call('GET');
  }

  async delete(options: DeleteOptions & ConsentOptions = {}): Promise<void> {
    const { acceptLoss, ...query } = rejectNull(options);
    await withConsent(acceptLoss, (consent) => this.#resource.delete({ ...query, ...consent }));
  }
}

export interface ImportResult {
  readonly dry_run: boolean;
  readonly changes: readonly {
    readonly section: string;
    readonly name: string;
    readonly action: 'create' | 'update';
    readonly before: Settings | null;
    readonly after: Settings;
    /** The unfinished messages that a push target starts with. */
    readonly backlog?: number;
    /** The dead messages that a group with `start: 'group:NAME'` does not get. */
    readonly dead_left_behind?: number;
  }[];
  readonly unsupported: readonly { readonly path: string; readonly reason: string }[];
  /** Set by a dry run. */
  readonly removals?: Removals;
  /** Set by a dry run that finds any. */
  readonly repeats?: readonly Repeat[];
  readonly warnings?: readonly Warning[];
}

export interface ImportOptions extends ConsentOptions {
  readonly dryRun?: boolean;
  readonly vhost?: string;
  /** Whose rules the exchanges that a broker's export creates follow. By default the server's. */
  readonly dialect?: 'lavinmq' | 'rabbitmq';
  /** Called between the requests of a long import, with counts of entries. */
  readonly onProgress?: (progress: { readonly done: number; readonly total: number }) => void;
}

interface ImportPart extends ImportResult {
  readonly progress?: {
    readonly done: number;
    readonly total: number;
    readonly resume: string | null;
  };
}

export class Definitions {
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** Returns JSON text, which keeps the digits of numbers in binding arguments. */
  export(): Promise<string> {
    return this.#resource.text();
  }

  /** Takes JSON text or an object, exported by Varve, RabbitMQ or LavinMQ. Resolves when all of it is applied. */
  async apply(
    document: string | object,
    { onProgress, acceptLoss, ...options }: ImportOptions = {},
  ): Promise<ImportResult> {
    const body = jsonText(document);
    const send = async (own: object): Promise<ImportPart> => {
      const query = { ...options, ...own };
      const part = await this.#resource.call<ImportPart>('POST', { query, body });
      if (!Array.isArray(part.changes)) throw notWritten('the result of an import');
      return part;
    };
    let { progress, ...result } = await withConsent(acceptLoss, (consent) =>
      send({ partial: true, ...consent }),
    );
    while (progress?.resume) {
      onProgress?.({ done: progress.done, total: progress.total });
      const part = await send({ partial: true, resume: progress.resume });
      const all = [...warningsOf(result), ...warningsOf(part)];
      const warnings = [...new Map(all.map((one) => [one.message, one])).values()];
      const changes = result.changes.concat(part.changes);
      result = { ...result, changes, ...(warnings.length > 0 && { warnings }) };
      progress = part.progress;
    }
    return result.dry_run ? checkedPreview(result) : result;
  }
}
