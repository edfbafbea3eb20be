/** Tells a runtime's own `fetch` from one that a mock or a tracer has replaced or observes. */
import { nodeProcess } from './node-types.ts';

/** The source text of `fetch` in the versions of Node, and in other runtimes. */
const NODE_FETCH = /internal\/deps\/undici|lazyUndici\(\)/;
const NATIVE_FETCH = /^function fetch\(\) \{\s+\[native code\]/;

/**
 * The user agents of browsers and Bun, where one caller may wait for another's request. Cloudflare Workers cancel a
 * handler that does, and an unknown runtime might too.
 */
const SHARING_RUNTIME = /^(?:Mozilla|Bun)\//;

type Origin = 'node' | 'native' | 'other';

/** Each request asks, and reading a function's source takes microseconds. */
const origins = new WeakMap<typeof fetch, Origin>();

function originOf(send: typeof fetch): Origin {
  const known = origins.get(send);
  if (known !== undefined) return known;
  const source = Function.prototype.toString.call(send);
  const origin = NODE_FETCH.test(source) ? 'node' : NATIVE_FETCH.test(source) ? 'native' : 'other';
  origins.set(send, origin);
  return origin;
}

function isBuiltIn(send: typeof fetch): boolean {
  const origin = originOf(send);
  return (
    origin === 'node' ||
    (origin === 'native' && SHARING_RUNTIME.test(globalThis.navigator?.userAgent))
  );
}

/** Whether this is Node, and nothing would miss a request that bypasses its `fetch`. */
export function mayBypassFetch(): boolean {
  return typeof fetch === 'function' && originOf(fetch) === 'node' && isPlainFetch(undefined);
}

/**
 * A tracer that wraps `fetch` or listens to Node's adds the caller's context to each request, and a mock expects each
 * request. `signedFetch` names the function that it wraps.
 */
export function isPlainFetch(given: typeof fetch | undefined): boolean {
  const send = given ?? fetch;
  if ('signsFor' in send) return isPlainFetch(send.signsFor as typeof fetch | undefined);
  if (send !== fetch || !isBuiltIn(send)) return false;
  const process = nodeProcess();
  const channels = process?.getBuiltinModule?.('node:diagnostics_channel');
  return channels ? !channels.hasSubscribers('undici:request:create') : !process?.versions?.node;
}
