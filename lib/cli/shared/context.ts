/** Gives commands their client and output, configured by the global options. */

import { once } from 'node:events';
import { type Client, connect } from '../../client/connect.ts';
import { headerWarnings, type Warning, warningsOf } from '../../client/shared/options.ts';
import { printable, printableLines } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import { confirm } from '../../system/confirm.ts';
import { asFields } from '../../wire/fields.ts';
import { type Address, parseAddress } from './address.ts';
import { rejectWrappedResult } from './foreign-responses.ts';
import { fields, table } from './format.ts';

export type Host = Pick<NodeJS.Process, 'stdin' | 'stdout' | 'stderr' | 'env' | 'on' | 'cwd'>;

interface GlobalOptions {
  readonly url?: string;
  readonly token?: string;
  readonly sign?: string;
  /** The AWS profile that signs, instead of the default credentials. */
  readonly profile?: string | undefined;
  readonly json?: boolean;
}

/** A wrong address fails within a second. Once the service has responded, the full policy applies. */
const FIRST_CONTACT_ATTEMPTS = 3;

/** A follower can meet several restores, and `varve dev` several versions of its file. Each has its own text. */
const RECURRING_CODES: readonly string[] = ['stream_restored', 'ambiguous_unit'];

export class Context {
  readonly host: Host;
  readonly options: GlobalOptions;
  /** Set if `--stage` has supplied the URL. */
  stage: { readonly name: string; readonly region: string } | undefined;
  /** The URLs that have responded to the command. */
  readonly responders: Set<string>;
  readonly #warned = new Set<string>();
  readonly #ignored = new Set<string>();
  #client: Client | undefined;
  #signedFetch: Promise<typeof fetch> | undefined;

  constructor(host: Host, options: GlobalOptions, responders = new Set<string>()) {
    this.host = host;
    this.options = options;
    this.responders = responders;
  }

  get address(): Address {
    const { VARVE_URL, VARVE_SIGN } = this.host.env;
    const { url = VARVE_URL || '127.0.0.1:4600', sign = VARVE_SIGN || undefined } = this.options;
    if (!this.token) return parseAddress(url, sign, this.host.env);
    if (sign) throw new UsageError('--token and --sign both set the Authorization header; use one');
    return { ...parseAddress(url), service: undefined };
  }

  /** Where the command acts. It never contains a credential. */
  get target(): string {
    const { stage } = this;
    return stage ? `stage ${stage.name} in ${stage.region}` : this.address.url;
  }

  get token(): string | undefined {
    return (this.options.token ?? this.host.env['VARVE_TOKEN']) || undefined;
  }

  get client(): Client {
    this.#client ??= this.connect();
    return this.#client;
  }

  /** Signs the request if the address needs it. */
  async fetch(...request: Parameters<typeof fetch>): Promise<Response> {
    const { service } = this.address;
    if (!service) return fetch(...request);
    const scope = { service, ...(this.stage && { region: this.stage.region }) };
    this.#signedFetch ??= signerFor(scope, this.options.profile, this.host.env);
    return (await this.#signedFetch)(...request);
  }

  /**
   * Escapes text, but not bytes. Waits while the reader of the output is behind, or with `flush` until the system has
   * the data, so that a message is acknowledged only after it was written.
   */
  async write(data: string | Uint8Array, flush = false): Promise<void> {
    const { stdout } = this.host;
    const output = typeof data === 'string' ? printableLines(data) : data;
    if (flush)
      await new Promise<void>((done, fail) =>
        stdout.write(output, (error) => (error ? fail(error) : done())),
      );
    else if (!stdout.write(output)) await once(stdout, 'drain');
  }

  warn(message: string): void {
    this.host.stderr.write(`varve: ${printable(message)}\n`);
  }

  /** Prints the result as JSON, or else as the summary or a list of its fields. */
  print(result: object, summary?: string): Promise<void> {
    if (this.options.json) return this.write(`${JSON.stringify(result)}\n`);
    // The warnings have gone to standard error.
    const { warnings: _, ...shown } = asFields(result);
    return this.write(`${summary === undefined ? fields(shown) : printable(summary)}\n`);
  }

  async list(listing: AsyncIterable<object> | Iterable<object>, columns: string): Promise<void> {
    const items = await Array.fromAsync(listing);
    await this.write(
      `${this.options.json ? JSON.stringify(items) : table(items, columns.split(' '))}\n`,
    );
  }

  /** Like {@link list}, with the fields that `describe` adds to each item. */
  async listCounted<Item extends { name: string }>(
    listing: AsyncIterable<Item>,
    columns: string,
    describe: false | ((item: Item) => Promise<object>),
  ): Promise<void> {
    const items = await Array.fromAsync(listing);
    if (!describe) return this.list(items, columns);
    const counted = await loadEach(items, undefined, async (item) => ({
      ...item,
      ...(await optional(describe(item))),
    }));
    return this.list(counted, columns);
  }

  /** Asks about a change through the API, and names the target. */
  confirm(question: string, yes: boolean | undefined): Promise<void> {
    return this.ask(`On ${this.target}: ${question}`, yes);
  }

  /** Only on a terminal, so scripts are never blocked. */
  asks(yes: boolean | undefined): boolean {
    return !yes && this.host.stdin.isTTY && this.host.stderr.isTTY;
  }

  /** The question must say where the command acts. */
  async ask(question: string, yes: boolean | undefined): Promise<void> {
    const { stdin: input, stderr: output } = this.host;
    if (this.asks(yes)) await confirm(question, { input, output });
  }

  /** Turns Ctrl-C and SIGTERM into an abort. */
  interrupt(): AbortSignal {
    const abort = new AbortController();
    for (const name of ['SIGINT', 'SIGTERM'])
      this.host.on(name, () => abort.abort(new Error('interrupted')));
    return abort.signal;
  }

  /** For a warning that does not apply to this command. Without a field, for every warning with the code. */
  ignoreWarning(code: string, field?: string): void {
    this.#ignored.add(field === undefined ? code : `${code} ${field}`);
  }

  /** Prints each kind once, because an upload repeats it in every batch. */
  printWarning({ code, field, message }: Warning): void {
    const place = `${code} ${field}`;
    const kind = RECURRING_CODES.includes(code) ? message : place;
    const isIgnored = this.#ignored.has(code) || this.#ignored.has(place);
    if (!isIgnored && !this.#warned.has(kind)) this.warn(`warning: ${message}`);
    this.#warned.add(kind).add(message);
  }

  /** A further client, with its own number of attempts. The signal ends its retries. It never retries `finalCode`. */
  connect(attempts?: number, signal?: AbortSignal, finalCode?: string): Client {
    const { url, login } = this.address;
    let isReachable = false;
    return connect({
      url,
      ...(this.token ? { token: this.token } : login),
      ...(attempts !== undefined && { retry: { attempts } }),
      fetch: async (input, init) => {
        const response = await rejectWrappedResult(await this.fetch(input, init));
        isReachable = true;
        this.responders.add(url);
        for (const warning of await warningsIn(response)) this.printWarning(warning);
        return response;
      },
      onWarning: (message) => {
        // The client also reports some of a response's warnings, and can put the resource's name first.
        const isRepeated =
          this.#warned.has(message) ||
          [...this.#warned].some((one) => message.endsWith(`": ${one}`));
        if (!isRepeated) this.warn(message);
      },
      onRetry: ({ error, failures }) => {
        signal?.throwIfAborted();
        isReachable ||= error.sideEffects === 'possible';
        if (error.code === finalCode) throw error;
        if (failures !== FIRST_CONTACT_ATTEMPTS) return;
        if (!isReachable) throw error;
        this.warn(`${error.message}; retrying`);
      },
    });
  }
}

/** The AWS SDK is slow to load. */
async function signerFor(
  scope: { readonly service: NonNullable<Address['service']>; readonly region?: string },
  profile: string | undefined,
  env: NodeJS.ProcessEnv,
): Promise<typeof fetch> {
  const { signedFetch } = await import('../../client/aws.ts');
  const { proxyConfig } = await import('../../stores/aws/sdk/proxy-config.ts');
  const { credentials } = proxyConfig(env, profile);
  if (credentials) return signedFetch({ ...scope, credentials });
  if (profile === undefined) return signedFetch(scope);
  const { defaultProvider } = await import('@aws-sdk/credential-provider-node');
  return signedFetch({ ...scope, credentials: defaultProvider({ profile }) });
}

async function warningsIn(response: Response): Promise<readonly Warning[]> {
  const { headers } = response;
  if (!headers.get('content-type')?.startsWith('application/json')) return headerWarnings(headers);
  // The client reports an unreadable body.
  return warningsOf(
    await response
      .clone()
      .json()
      .catch(() => undefined),
  );
}
