/** The connection to the service that served the page. The credentials last as long as the tab. */
import { type Client, type ConnectOptions, connect } from '../../client/connect.ts';

export const BASE_URL = location.origin + location.pathname.replace(/\/$/, '');
const STORAGE_KEY = `varve credentials ${BASE_URL}`;

const targetTag = document.querySelector<HTMLMetaElement>('meta[name="varve-target"]');
/** Where changes take effect. `varve console` names the stage or URL that it forwards to. */
export const TARGET = targetTag ? decodeURIComponent(targetTag.content) : BASE_URL;

type Credentials = Pick<ConnectOptions, 'token' | 'username' | 'password'>;

export const credentials: Credentials | null = JSON.parse(
  sessionStorage.getItem(STORAGE_KEY) ?? 'null',
);

/** Emits `unauthenticated` after a 401, `warning`, `done` after an action, and `change` to make every view reload. */
export const events = new EventTarget();

export const client = clientWith((detail) =>
  events.dispatchEvent(new CustomEvent('warning', { detail })),
);

/** For requests whose warnings do not belong to an action. */
export function clientWith(onWarning: (message: string) => void): Client {
  return connect({
    url: BASE_URL,
    ...credentials,
    // Errors show immediately, and the next poll is the retry.
    retry: { attempts: 1 },
    onWarning,
    async fetch(input, init) {
      // Messages must not outlive a purge or a sign-out in the browser's cache.
      const response = await fetch(input, { ...init, cache: 'no-store' });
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
