/**
 * Invokes a Lambda function with one signed request. A third SDK client would slow every cold
 * start of the API, for a call that few requests make.
 */
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import { awsPartition } from '../../core/aws-partition.ts';
import { InvokeRefused } from '../shared/retry-invoke.ts';

export interface InvokeOptions {
  readonly region: string;
  readonly functionName: string;
  /** An emulator's URL. */
  readonly endpoint?: string;
  /** Defaults to the SDK's provider chain. */
  readonly credentials?: () => Promise<Credentials>;
}

interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Short, because a publish waits for it and the function runs within a minute anyway. */
const TIMEOUT_MS = 2_000;

export interface Invocation {
  /** A name or ARN, with an optional alias. */
  readonly functionName: string;
  readonly type: 'Event' | 'RequestResponse';
  readonly body: Uint8Array | string;
}

export type InvokeSigner = (
  invocation: Invocation,
) => Promise<{ readonly url: URL; readonly headers: Record<string, string> }>;

/** Sends no `X-Amzn-Trace-Id`, so Lambda does not count the call towards a recursive loop (SPEC PU12). */
export function createInvokeSigner(options: Omit<InvokeOptions, 'functionName'>): InvokeSigner {
  const { region, credentials = defaultProvider() } = options;
  const { endpoint = `https://lambda.${region}.${awsPartition(region).domain}` } = options;
  const signer = new SignatureV4({
    service: 'lambda',
    region,
    credentials,
    sha256: Sha256,
    applyChecksum: false,
  });
  return async ({ functionName, type, body }) => {
    const path = `/2015-03-31/functions/${encodeURIComponent(functionName)}/invocations`;
    const url = new URL(path, endpoint);
    const { headers } = await signer.sign({
      method: 'POST',
      protocol: url.protocol,
      hostname: url.hostname,
      path,
      headers: { host: url.host, 'x-amz-invocation-type': type },
      body,
    });
    return { url, headers };
  };
}

/** Returns a function that invokes asynchronously. `event` is JSON text. */
export function createInvoke(options: InvokeOptions): (event?: string) => Promise<void> {
  const { functionName } = options;
  const sign = createInvokeSigner(options);
  return async (body = '') => {
    const { url, headers } = await sign({ functionName, type: 'Event', body });
    const response = await fetch(url, {
      method: 'POST',
      headers,
      body,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    await response.body?.cancel();
    if (response.ok) return;
    const Failure = response.status === 403 || response.status === 404 ? InvokeRefused : Error;
    throw new Failure(`invoking ${functionName} failed with status ${response.status}`);
  };
}
