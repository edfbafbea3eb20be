/** Loads data for views. Nothing polls while the tab is hidden, because requests are billed on AWS. */
import { createContext } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { events, isConnected } from './session.ts';

export const INTERVAL_MS = { free: 2_000, billed: 15_000 };

export const Session = createContext<{
  readonly intervalMs: number;
  readonly canMonitor: boolean;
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

export function useConnected(): boolean {
  useEvent(events, 'connection');
  return isConnected;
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

/** The counts of the queue or group on the page. They are cheap to poll, and change when its messages do. */
export const Activity = createContext<unknown>(undefined);

/** A multiple of the session's interval. */
const FOLLOW_EVERY = 2;

/**
 * For a load that reads messages, and so costs too much to poll. It is repeated only if `watched` has changed, after a
 * failure, and twice after an action, whose effects can take a moment (SPEC MO11).
 */
export function useFollow<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  inputs: readonly unknown[] = [],
  watched?: unknown,
): Loaded<Data> {
  const activity = useContext(Activity);
  const changes = useEvent(events, 'change');
  const state = JSON.stringify([inputs, changes, watched ?? activity]);
  const last = useRef<{ state: string; data: Data; changes: number; isSettled: boolean }>(null);
  return usePoll(
    async (signal) => {
      const before = last.current;
      if (before?.state === state && before.isSettled) return before.data;
      const data = await load(signal);
      const isSettled = changes === (before?.changes ?? changes);
      if (!signal.aborted) last.current = { state, data, changes, isSettled };
      return data;
    },
    inputs,
    FOLLOW_EVERY,
  );
}

const CACHE_MS = { facts: 60_000, counts: 3_000 };
const cache = new Map<string, { value: Promise<unknown>; until: number }>();
events.addEventListener('change', () => cache.clear());

/** For facts that rarely change, and for counts that several rows need. An action or a refresh loads them again. */
export function cached<Value>(
  key: string,
  load: () => Promise<Value>,
  kind: keyof typeof CACHE_MS = 'facts',
): Promise<Value> {
  for (const [old, { until }] of cache) if (until <= Date.now()) cache.delete(old);
  const found = cache.get(key);
  if (found) return found.value as Promise<Value>;
  const value = load();
  cache.set(key, { value, until: Date.now() + CACHE_MS[kind] });
  value.catch(() => cache.delete(key));
  return value;
}
