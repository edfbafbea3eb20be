/** Invokes a Lambda function with one signed request. */
import { awsPartition } from '../../../core/aws-partition.ts';
import type { InvokeAssist } from '../../../ports/assistants.ts';
import { asFields } from '../../../wire/fields.ts';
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

const QUOTED_CHARACTERS_MAX = 300;
/** The function is pending, or is in a VPC and was idle for so long that Lambda has to reconnect it. Both pass by themselves. */
const NOT_READY = new Set(['ResourceConflictException', 'ResourceNotReadyException']);

export function createInvokeAssist(options: InvokeOptions): InvokeAssist {
  const { functionName } = options;
  const sign = createInvokeSigner(options);
  return async (event, timeoutMs) => {
    const post = await sign({ functionName, type: 'RequestResponse', body: JSON.stringify(event) });
    const { status, text, errorType } = await sendPost(post, timeoutMs);
    if (status === 429 || NOT_READY.has(errorType)) return undefined;
    // A function that fails or is killed also has status 200, with a description of the error.
    const { done, failed, overdueMs } = asFields(status === 200 && text && JSON.parse(text));
    if (typeof done === 'number' && typeof failed === 'number' && typeof overdueMs === 'number')
      return { done, failed, overdueMs };
    const quoted = text.slice(0, QUOTED_CHARACTERS_MAX);
    throw new Error(`${functionName} returned no report, with status ${status}: ${quoted}`);
  };
}
