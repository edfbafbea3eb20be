/**
 * The custom resource of `varve/cdk`. It applies the definitions, and deletes the push targets that the previous
 * deployment declared and this one does not. It never deletes a stream, queue or group.
 */
import { env, stdout } from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { type Client, ClientError, connect } from '../client/connect.ts';
import { signedFetch } from '../client/lambda.ts';

interface ResourceEvent {
  readonly RequestType: 'Create' | 'Update' | 'Delete';
  readonly ResponseURL: string;
  readonly StackId: string;
  readonly RequestId: string;
  readonly LogicalResourceId: string;
  readonly ResourceProperties: { readonly Document: string };
  readonly OldResourceProperties?: { readonly Document: string };
}

interface Entry {
  readonly name: string;
  readonly stream?: string;
  readonly super_stream?: string;
  readonly push?: unknown;
}

/** A new IAM policy can take about a minute to apply. */
const DENIED_ATTEMPTS_MAX = 24;
const DENIED_PAUSE_MS = 5_000;
/** Less than the function's timeout. Without a response, CloudFormation would wait for an hour. */
const APPLY_MS_MAX = 14 * 60_000;
/** The whole response may have 4,096 bytes. */
const REASON_CHARS_MAX = 1_000;

export async function handler(event: ResourceEvent): Promise<void> {
  const { StackId, RequestId, LogicalResourceId } = event;
  const ending = new AbortController();
  const late = pause(APPLY_MS_MAX, undefined, ending).then(() => {
    throw new Error('applying the definitions took too long; deploy again to continue');
  });
  const result = await Promise.race([
    event.RequestType === 'Delete' || applyWhenAllowed(event),
    late,
  ]).then(
    () => ({ Status: 'SUCCESS' }),
    (error: Error) => ({ Status: 'FAILED', Reason: error.message.slice(0, REASON_CHARS_MAX) }),
  );
  ending.abort();
  const ids = { StackId, RequestId, LogicalResourceId, PhysicalResourceId: 'varve-definitions' };
  // Bytes have no content type, which the presigned URL does not expect.
  const body = new TextEncoder().encode(JSON.stringify({ ...result, ...ids }));
  const response = await fetch(event.ResponseURL, { method: 'PUT', body });
  if (!response.ok) throw new Error(`CloudFormation rejected the result with ${response.status}`);
}

async function applyWhenAllowed(event: ResourceEvent): Promise<void> {
  const varve = connect({ url: env['VARVE_URL'] ?? '', fetch: signedFetch() });
  for (let attempt = 1; ; attempt++) {
    try {
      return await apply(varve, event);
    } catch (error) {
      const isDenied = error instanceof ClientError && error.status === 403;
      if (!isDenied || attempt === DENIED_ATTEMPTS_MAX) throw error;
      await pause(DENIED_PAUSE_MS);
    }
  }
}

async function apply(varve: Client, event: ResourceEvent): Promise<void> {
  const { Document } = event.ResourceProperties;
  if (Document !== '{}') {
    const {
      changes,
      unsupported: [ignored],
    } = await varve.definitions.apply(Document);
    for (const { section, name, backlog, dead_left_behind } of changes)
      stdout.write(`${JSON.stringify({ section, name, backlog, dead_left_behind })}\n`);
    if (ignored) throw new Error(`${ignored.path}: ${ignored.reason}`);
  }
  const declared = targetsOf(Document);
  for (const [key, entry] of targetsOf(event.OldResourceProperties?.Document ?? '{}')) {
    if (!declared.has(key)) await sourceOf(varve, entry).push.delete({ ifExists: true });
  }
}

function targetsOf(document: string): Map<string, Entry> {
  const { groups = [], queues = [] }: Record<string, Entry[]> = JSON.parse(document);
  const pushed = [...groups, ...queues].filter(({ push }) => push !== undefined);
  return new Map(
    pushed.map((one) => [JSON.stringify([one.stream, one.super_stream, one.name]), one]),
  );
}

function sourceOf(varve: Client, { name, stream, super_stream: superStream }: Entry) {
  if (superStream !== undefined) return varve.group({ superStream, name });
  return stream === undefined ? varve.queue(name) : varve.group({ stream, name });
}
