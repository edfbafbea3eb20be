/** Invokes a Lambda function with one signed request. */
import { awsPartition } from '../../core/aws-partition.ts';
import { InvokeRefused } from '../shared/retry-invoke.ts';
import { type Credentials, createSigner, type Post, sendPost } from './signed-post.ts';

export interface InvokeOptions {
  readonly region: string;
  readonly functionName: string;
  /** An emulator's URL. */
  readonly endpoint?: string;
  /** Defaults to the SDK's provider chain. */
  readonly credentials?: () => Promise<Credentials>;
}

export interface Invocation {
  /** A name or ARN, with an optional alias. */
  readonly functionName: string;
  readonly type: 'Event' | 'RequestResponse';
  readonly body: Uint8Array | string;
}

export type InvokeSigner = (invocation: Invocation) => Promise<Post>;

/** Sends no `X-Amzn-Trace-Id`, so Lambda does not count the call towards a recursive loop (SPEC PU12). */
export function createInvokeSigner(options: Omit<InvokeOptions, 'functionName'>): InvokeSigner {
  const { region, credentials } = options;
  const { endpoint = `https://lambda.${region}.${awsPartition(region).domain}` } = options;
  const sign = createSigner({ service: 'lambda', region, credentials });
  return ({ functionName, type, body }) => {
    const path = `/2015-03-31/functions/${encodeURIComponent(functionName)}/invocations`;
    return sign({ url: new URL(path, endpoint), headers: { 'x-amz-invocation-type': type }, body });
  };
}

/** Returns a function that invokes asynchronously. `event` is JSON text. */
export function createInvoke(options: InvokeOptions): (event?: string) => Promise<void> {
  const { functionName } = options;
  const sign = createInvokeSigner(options);
  return async (body = '') => {
    const { status } = await sendPost(await sign({ functionName, type: 'Event', body }));
    if (status >= 200 && status < 300) return;
    const Failure = status === 403 || status === 404 ? InvokeRefused : Error;
    throw new Failure(`invoking ${functionName} failed with status ${status}`);
  };
}
