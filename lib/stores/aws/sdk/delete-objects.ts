/** Deletes objects or their versions in bulk. S3 reports the keys that failed with status 200 (SPEC T27). */
import { DeleteObjectsCommand, type ObjectIdentifier, type S3Client } from '@aws-sdk/client-s3';
import { StoreError } from '../../../ports/store-error.ts';
import { ThrottledDeletion } from '../shared/objects.ts';
import type { AwsCalls, AwsOperation } from './aws-call.ts';
import { failureOf } from './aws-error.ts';

const KEYS_PER_REQUEST_MAX = 1_000;

export type DeleteObjects = (objects: readonly ObjectIdentifier[]) => Promise<void>;

interface DeleteOptions {
  readonly client: () => S3Client;
  readonly bucket: string;
  readonly calls: AwsCalls;
  /** A throttled request with more keys is not sent again. By default, every request is. */
  readonly resentKeysMax?: number;
}

/** Has the form of the SDK's errors, so that its keys are retried or refused like a request. */
class FailedKeys extends Error {
  readonly $metadata: { readonly httpStatusCode: number };

  constructor(count: number, key: string | undefined, code = 'UnknownError') {
    super(`DeleteObjects failed for ${count} objects: ${key}: ${code}`);
    this.name = code;
    this.$metadata = { httpStatusCode: code === 'AccessDenied' ? 403 : 500 };
  }
}

export function createDeleteObjects(options: DeleteOptions): DeleteObjects {
  const operation = options.calls.operation('s3', 'DeleteObjects');
  return async (objects) => {
    try {
      for (let start = 0; start < objects.length; start += KEYS_PER_REQUEST_MAX)
        await deletePart(operation, options, objects.slice(start, start + KEYS_PER_REQUEST_MAX));
    } catch (error) {
      throw deletionError(error);
    }
  };
}

/** A retry has only the keys that failed. */
function deletePart(
  operation: AwsOperation,
  { client, bucket: Bucket, resentKeysMax = KEYS_PER_REQUEST_MAX }: DeleteOptions,
  part: ObjectIdentifier[],
): Promise<void> {
  let left = part;
  return operation({
    effect: 'repeatable',
    get failsIfThrottled() {
      return left.length > resentKeysMax;
    },
    async send(abortSignal) {
      const command = new DeleteObjectsCommand({ Bucket, Delete: { Objects: left, Quiet: true } });
      const { Errors = [] } = await client().send(command, { abortSignal });
      const [first] = Errors;
      if (first === undefined) return;
      const failed = new Set(Errors.map(({ Key }) => Key));
      left = left.filter(({ Key }) => failed.has(Key));
      throw new FailedKeys(Errors.length, first.Key, first.Code);
    },
  });
}

function deletionError(error: unknown): unknown {
  if (!(error instanceof StoreError)) return error;
  const { cause } = error;
  const message = cause instanceof FailedKeys ? cause.message : error.message;
  if (failureOf(cause).outcome === 'throttled') return new ThrottledDeletion(message, cause);
  if (!(cause instanceof FailedKeys)) return error;
  return new StoreError(message, { kind: 'unavailable', sideEffects: 'possible', cause });
}
