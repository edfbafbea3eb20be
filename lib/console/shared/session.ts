/** The connection to the service that served the page. The credentials last as long as the tab. */
import { type Client, type ConnectOptions, connect } from '../../client/connect.ts';
import { type Permits, permitsOf } from '../../reports/scopes.ts';

export const BASE_URL = location.origin + location.pathname.replace(/\/$/, '');
const STORAGE_KEY = `varve credentials ${BASE_URL}`;

const targetTag = document.querySelector<HTMLMetaElement>('meta[name="varve-target"]');
/** Where changes take effect. `varve console` names the stage or URL that it forwards to. */
export const TARGET = targetTag ? decodeURIComponent(targetTag.content) : BASE_URL;

type Credentials = Pick<ConnectOptions, 'token' | 'username' | 'password'>;

export const credentials: Credentials | null = JSON.parse(
  sessionStorage.getItem(STORAGE_KEY) ?? 'null',
);

/**
 * Emits `unauthenticated` after a 401, `connection` when {@link isConnected} changes, `warning`, `open` for a dialog, `done`
 * after an action, `scopes` when those change, `signout`, and `change` to make every view reload.
 */
export const events = new EventTarget();

/** Only decides what to offer. The service checks each request. */
export let permits: Permits = permitsOf([]);
export let isConnected = true;

/** The scopes behind {@link permits}, as JSON. */
let knownScopes: string | undefined;

/** A search takes up to 5 s, and a function that starts a few more. */
const SILENCE_MS = 10_000;
let responses = 0;

function report(detail: string): void {
  events.dispatchEvent(new CustomEvent('warning', { detail }));
}

function setConnected(value: boolean): void {
  if (isConnected === value) return;
  isConnected = value;
  events.dispatchEvent(new Event('connection'));
}

export const client = clientWith(report);

export async function identify(): ReturnType<Client['service']['whoami']> {
  const identity = await client.service.whoami();
  const [before, scopes] = [knownScopes, JSON.stringify(identity.scopes ?? null)];
  knownScopes = scopes;
  permits = permitsOf(identity.scopes);
  if (before !== undefined && before !== scopes) {
    events.dispatchEvent(new Event('scopes'));
    refresh();
  }
  return identity;
}

let isRechecking = false;

/** A refusal can mean that the scopes have changed. If this request fails, the next poll repeats it. */
async function recheckScopes(): Promise<void> {
  if (isRechecking) return;
  isRechecking = true;
  await Promise.allSettled([identify()]);
  isRechecking = false;
}

/** Reports a service that accepts requests and answers none. A long poll may stay unanswered. */
function watchForSilence(url: string): number | undefined {
  if (new URL(url).searchParams.has('wait')) return undefined;
  const before = responses;
  return window.setTimeout(() => responses === before && setConnected(false), SILENCE_MS);
}

/** A declaration also succeeds if its resource exists, which only the status tells. */
export async function declared<Result>(
  declare: (own: Client) => Promise<Result>,
): Promise<{ readonly result: Result; readonly isCreated: boolean }> {
  let isCreated = false;
  const result = await declare(
    clientWith(report, ({ status }) => {
      isCreated ||= status === 201;
    }),
  );
  return { result, isCreated };
}

/** For requests whose warnings do not belong to an action. */
export function clientWith(
  onWarning: (message: string) => void,
  onResponse?: (response: Response) => unknown,
  options: Pick<ConnectOptions, 'onRetry'> = {},
): Client {
  return connect({
    url: BASE_URL,
    ...credentials,
    // Errors show immediately, and the next poll is the retry.
    retry: { attempts: 1 },
    onWarning,
    ...options,
    async fetch(input, init) {
      const watch = watchForSilence(String(input));
      // Messages must not outlive a purge or a sign-out in the browser's cache.
      const response = await fetch(input, { ...init, cache: 'no-store' })
        .catch((error) => {
          if (!init?.signal?.aborted) setConnected(false);
          throw error;
        })
        .finally(() => clearTimeout(watch));
      responses++;
      // A proxy answers for a service that is down.
      setConnected(response.headers.has('x-request-id'));
      await onResponse?.(response);
      if (response.status === 401) events.dispatchEvent(new Event('unauthenticated'));
      if (response.status === 403) void recheckScopes();
      return response;
    },
  });
}

export function refresh(): void {
  events.dispatchEvent(new Event('change'));
}

export async function signIn(candidate: Credentials): Promise<void> {
  await connect({ url: BASE_URL, ...candidate, retry: { attempts: 1 } }).service.whoami();
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(candidate));
  location.reload();
}

/** Asks without credentials, because the stored ones may be rejected. */
export async function loginMethods(): Promise<readonly string[]> {
  const { service } = connect({ url: BASE_URL, retry: { attempts: 1 } });
  return (await service.whoami()).login_methods ?? ['token'];
}

/** The address can name a queue and a customer's key, which the tab's next user must not get. */
export function signOut(): void {
  sessionStorage.removeItem(STORAGE_KEY);
  events.dispatchEvent(new Event('signout'));
  history.replaceState(null, '', location.pathname);
  location.reload();
}
