/** Loads data for views. Nothing polls while the tab is hidden, because requests are billed on AWS. */
import { createContext } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { events } from './session.ts';

export const INTERVAL_MS = { free: 2_000, billed: 15_000 };

export const Session = createContext<{
  readonly intervalMs: number;
  readonly canMonitor: boolean;
  /** Undefined if the service has no authentication. */
  readonly scopes?: readonly string[];
}>({ intervalMs: INTERVAL_MS.billed, canMonitor: false });

export interface Loaded<Data> {
  readonly data?: Data | undefined;
  readonly error?: unknown;
}

/** Renders again after each event, and returns their count. */
export function useEvent(target: EventTarget, name: string): number {
  const [count, setCount] = useState(0);
  useLayoutEffect(() => {
    const listener = () => setCount((before) => before + 1);
    target.addEventListener(name, listener);
    return () => target.removeEventListener(name, listener);
  }, [target, name]);
  return count;
}

export function useVisible(): boolean {
  useEvent(document, 'visibilitychange');
  return !document.hidden;
}

/**
 * Polls `load`, starting over when `inputs` change. The last data stays available after an error.
 * `every` is a multiple of the session's interval; with 0 it loads once.
 */
export function usePoll<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  inputs: readonly unknown[] = [],
  every = 1,
): Loaded<Data> {
  const key = JSON.stringify(inputs);
  const [state, setState] = useState<Loaded<Data> & { key?: string }>({});
  const delayMs = useContext(Session).intervalMs * every;
  const isActive = useVisible() || every === 0;
  const latest = useRef(load);
  latest.current = load;
  const changes = useEvent(events, 'change');
  useEffect(() => {
    if (!isActive) return;
    const abort = new AbortController();
    let timer: number | undefined;
    const run = async () => {
      const result = await latest.current(abort.signal).then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      if (abort.signal.aborted) return;
      setState((before) => ({
        key,
        data: before.key === key ? before.data : undefined,
        ...result,
      }));
      if (delayMs > 0) timer = window.setTimeout(run, delayMs);
    };
    void run();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [key, isActive, changes, delayMs]);
  return state.key === key ? state : {};
}

const CACHE_MS = 60_000;
const cache = new Map<string, { value: Promise<unknown>; until: number }>();
events.addEventListener('change', () => cache.clear());

/** For facts that rarely change. An action or a refresh loads them again. */
export function cached<Value>(key: string, load: () => Promise<Value>): Promise<Value> {
  const found = cache.get(key);
  if (found && found.until > Date.now()) return found.value as Promise<Value>;
  const value = load();
  cache.set(key, { value, until: Date.now() + CACHE_MS });
  value.catch(() => cache.delete(key));
  return value;
}
