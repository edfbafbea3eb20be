/** The queue or group that a part of the page is about, the key that it is limited to, and what the user may do there. */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { type Permits, permitsOf } from '../../health/scopes.ts';
import { Session } from './polling.ts';

/** `path` is that of the queue's or group's page. */
export const Scope = createContext<{ readonly path?: readonly string[]; readonly key?: string }>(
  {},
);

/** Spread it into every request that selects messages, so that a key's view never reaches other keys. */
export function useSelection(): { readonly key?: string } {
  const { key } = useContext(Scope);
  return key === undefined ? {} : { key };
}

/** Only decides which buttons to show. The service checks each request. */
export function usePermits(): Permits {
  return permitsOf(useContext(Session).scopes);
}

/** Whether the user may retry in this queue, or retry, redrive and discard in this group. The page itself needs `read`. */
export function useMayRepair(): boolean {
  const { path: [kind, name = ''] = [] } = useContext(Scope);
  return usePermits()(kind === 'queues' ? 'write' : 'configure', name);
}
