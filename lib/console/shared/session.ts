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
 * after an action, and `change` to make every view reload.
 */
export const events = new EventTarget();

/** Only decides what to offer. The service checks each request. */
export let permits: Permits = permitsOf([]);
export let isConnected = true;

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
  permits = permitsOf(identity.scopes);
  return identity;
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
  onResponse?: (response: Response) => void,
): Client {
  return connect({
    url: BASE_URL,
    ...credentials,
    // Errors show immediately, and the next poll is the retry.
    retry: { attempts: 1 },
    onWarning,
    async fetch(input, init) {
      // Messages must not outlive a purge or a sign-out in the browser's cache.
      const response = await fetch(input, { ...init, cache: 'no-store' }).catch((error) => {
        if (!init?.signal?.aborted) setConnected(false);
        throw error;
      });
      // A proxy answers for a service that is down.
      setConnected(response.headers.has('x-request-id'));
      onResponse?.(response);
      if (response.status === 401) events.dispatchEvent(new Event('unauthenticated'));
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

export function signOut(): void {
  sessionStorage.removeItem(STORAGE_KEY);
  location.reload();
}
