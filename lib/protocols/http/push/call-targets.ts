/** Calls push targets: checks the destination, encodes the payload, sends it and classifies the response. */

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { awsPartition } from '../../../core/aws-partition.ts';
import type { CallResult } from '../../../core/push/target.ts';
import { VERSION } from '../../../core/version.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { PushCall, PushCaller } from '../../../ports/push-caller.ts';
import { FAILURE_STATUS, FAILURE_STATUS_HEADER } from '../../../wire/failure-status.ts';
import { checkFunction, createAddressCheck, matches } from './allowed-targets.ts';
import { functionResult, urlResult } from './call-result.ts';
import { encodePayload, type Payload, webhookHeaders } from './payloads.ts';
import { ConnectError, type Connector, connectTo, createPost, type Post } from './post.ts';

export interface CallerOptions {
  /** ARN patterns. */
  readonly functions: readonly string[];
  /** CIDR ranges besides the public addresses. */
  readonly allow: readonly string[];
  /** Host name patterns. Empty allows any host. */
  readonly hosts: readonly string[];
  readonly region: string;
  /** The name of a setting for the operator: a flag or a stage setting. */
  settingName(setting: 'functions' | 'allow' | 'hosts'): string;
  /** Returns the request that invokes a function and waits for its result. */
  signInvoke(name: string, body: Uint8Array): Promise<SignedRequest>;
  readonly clock: Clock;
  readonly resolve?: (host: string) => Promise<readonly string[]>;
  readonly connect?: Connector;
}

type SignedRequest = Pick<Post, 'url' | 'headers'>;

interface Caller {
  refusal(name: string): Promise<string | undefined>;
  call(name: string, request: CallRequest): Promise<CallResult>;
}

interface CallRequest {
  readonly call: PushCall;
  readonly payload: Payload;
  readonly signal: AbortSignal;
}

/** Lambda accepts 6 MB (SPEC PU7). */
const PAYLOAD_BYTES_MAX = 5_000_000;
/** Below the keep-alive of common servers. A connection that closes as it is reused would cost an attempt. */
const URL_IDLE_MS_MAX = 1_500;
const LAMBDA_IDLE_MS_MAX = 10_000;
const RESOLVE_MS_MAX = 5_000;

export function createTargetCaller(given: CallerOptions): PushCaller {
  const options = { resolve: resolveHost, connect: connectTo, ...given };
  const callers = { url: createUrlCaller(options), function: createFunctionCaller(options) };
  const { clock, region } = options;
  return {
    refusal: (to) => callers[to.kind].refusal(to.kind === 'url' ? to.url : to.name),
    async call(call, signal) {
      if (signal.aborted) return { kind: 'unavailable', code: 'aborted' };
      if (call.chunks.some(({ bytes }) => bytes > PAYLOAD_BYTES_MAX)) return { kind: 'too_large' };
      const { destination: to, timeoutMs } = call.target;
      const ending = new AbortController();
      const abort = () => ending.abort('aborted');
      const cancel = clock.alarm(timeoutMs, () => ending.abort('timeout'));
      signal.addEventListener('abort', abort);
      try {
        const payload = encodePayload(call, { region, nowMs: clock.nowMs() });
        if (payload.body.length > PAYLOAD_BYTES_MAX) return { kind: 'too_large' };
        const request = { call, payload, signal: ending.signal };
        return await callers[to.kind].call(to.kind === 'url' ? to.url : to.name, request);
      } catch {
        return { kind: 'failed', code: 'encoding_failed' };
      } finally {
        cancel();
        signal.removeEventListener('abort', abort);
      }
    },
  };
}

async function resolveHost(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/** Returns no address if the name does not resolve in time. */
function addressesOf(host: string, { resolve, clock }: Required<CallerOptions>) {
  return new Promise<readonly string[]>((found) => {
    if (isIP(host) !== 0) return found([host]);
    const cancel = clock.alarm(RESOLVE_MS_MAX, () => found([]));
    void resolve(host)
      .then(found, () => found([]))
      .finally(cancel);
  });
}

type AddressRefusal = (addresses: readonly string[], protocol: string) => string | undefined;

function createPool(options: Required<CallerOptions>, idleMsMax: number, refusal: AddressRefusal) {
  return createPost({
    connect: options.connect,
    idleMsMax,
    nowMs: () => options.clock.nowMs(),
    async addressesOf(host, protocol) {
      const addresses = await addressesOf(host, options);
      if (addresses.length === 0) throw new ConnectError('host_not_found');
      if (refusal(addresses, protocol)) throw new ConnectError('address_blocked');
      return addresses;
    },
  });
}

function createUrlCaller(options: Required<CallerOptions>): Caller {
  const { clock } = options;
  const addressRefusal = createAddressRefusal(options);
  const post = createPool(options, URL_IDLE_MS_MAX, addressRefusal);
  return {
    // A name that does not resolve yet is accepted, because every connection checks it again.
    async refusal(written) {
      const url = URL.parse(written);
      if (url === null) return 'url must be an absolute URL, such as https://shop.example/hook';
      const host = url.hostname.replace(/^\[|\]$/g, '');
      return (
        formRefusal(url, options) ?? addressRefusal(await addressesOf(host, options), url.protocol)
      );
    },
    async call(written, { call, payload: { body, headers }, signal }) {
      const url = URL.parse(written);
      if (!url || formRefusal(url, options))
        return { kind: 'unavailable', code: 'address_blocked' };
      const { authorization } = call.target;
      const signed = webhookHeaders(call, body, clock.nowMs());
      const sent = {
        ...headers,
        ...signed,
        ...(authorization !== undefined && { authorization }),
        'user-agent': `varve/${VERSION}`,
        ...call.target.headers,
        [FAILURE_STATUS_HEADER]: String(FAILURE_STATUS),
        'accept-encoding': 'identity',
      };
      const outcome = await post({ url, headers: sent, body, signal });
      return urlResult(outcome, call, {
        nowMs: clock.nowMs(),
        signature: signed['webhook-signature'],
      });
    },
  };
}

function formRefusal(url: URL, { hosts, settingName }: CallerOptions): string | undefined {
  if (url.protocol !== 'https:' && url.protocol !== 'http:') return 'url must start with https://';
  if (url.username !== '' || url.password !== '') {
    return 'url must not contain a user name or password; use authorization';
  }
  const host = url.hostname.replace(/\.$/, '');
  if (hosts.length === 0 || hosts.some((pattern) => matches(pattern, host))) return undefined;
  return `url names the host ${host}, which is not allowed; add it to ${settingName('hosts')}`;
}

/** The reason omits the address, which would reveal the operator's private DNS. */
function createAddressRefusal({ allow, settingName }: CallerOptions): AddressRefusal {
  const kindOf = createAddressCheck(allow);
  return (addresses, protocol) => {
    const kinds = new Set(addresses.map(kindOf));
    if (kinds.has('forbidden')) {
      return 'url leads to a link-local, metadata or non-unicast address, which is never allowed';
    }
    if (kinds.has('private')) {
      return `url leads to an address that is not public; add its range to ${settingName('allow')}`;
    }
    if (protocol === 'https:' || (kinds.has('listed') && kinds.size === 1)) return undefined;
    return `url must start with https://, unless its host resolves to a range in ${settingName('allow')}`;
  };
}

function createFunctionCaller(options: Required<CallerOptions>): Caller {
  const { clock, region, settingName } = options;
  // The operator chose this endpoint, so its addresses are not checked.
  const post = createPool(options, LAMBDA_IDLE_MS_MAX, () => undefined);
  return {
    async refusal(name) {
      const checked = checkFunction(name, options);
      if (checked.kind !== 'unlisted') return checked.kind === 'ok' ? undefined : checked.reason;
      const arn = name.startsWith('arn:')
        ? name
        : `arn:${awsPartition(region).name}:lambda:${region}:*:function:${name}`;
      return `function ${name} is not allowed; add ${arn} to ${settingName('functions')}`;
    },
    async call(name, { call, payload: { body }, signal }) {
      const checked = checkFunction(name, options);
      if (checked.kind !== 'ok') return { kind: 'unavailable', code: 'function_not_allowed' };
      const signed = await new Promise<SignedRequest | undefined>((resolve) => {
        signal.addEventListener('abort', () => resolve(undefined));
        options.signInvoke(checked.name, body).then(resolve, () => resolve(undefined));
      });
      if (signal.reason === 'aborted') return { kind: 'unavailable', code: 'aborted' };
      if (!signed || signal.aborted) return { kind: 'unavailable', code: 'no_credentials' };
      return functionResult(await post({ ...signed, body, signal }), call, clock.nowMs());
    },
  };
}
