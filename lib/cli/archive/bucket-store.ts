/** An archive in S3, with the caller's own credentials. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  GetObjectLegalHoldCommand,
  GetObjectRetentionCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ListObjectVersionsCommandInput,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import { asFields } from '../../wire/fields.ts';
import { forEachAtOnce } from './at-once.ts';
import {
  type ArchiveStore,
  compareText,
  isHidden,
  type Lock,
  type StoredVersion,
  sha256OfChunks,
} from './stored-files.ts';

/** The SDK would wait forever on a silent connection. */
const SILENCE_MS_MAX = 15_000;
/** For the failures that the SDK does not retry. */
const ATTEMPTS = 5;
const RETRY_PAUSE_MS = 200;

interface BucketOptions {
  readonly bucket: string;
  /** Empty, or with a final slash. */
  readonly prefix: string;
  readonly env: NodeJS.ProcessEnv;
  readonly region: string | undefined;
}

export class BucketStore implements ArchiveStore {
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor({ bucket, prefix, env, region: fallback }: BucketOptions) {
    const endpoint = env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'];
    const region = env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || fallback;
    const proxy = proxyConfig(env);
    this.#client = new S3Client({
      ...proxy,
      requestHandler: { ...proxy.requestHandler, socketTimeout: SILENCE_MS_MAX },
      followRegionRedirects: true,
      ...(region && { region }),
      ...(endpoint && { endpoint, forcePathStyle: true }),
    });
    this.#bucket = bucket;
    this.#prefix = prefix;
  }

  async create(path: string, bytes: Uint8Array): Promise<boolean> {
    // Object Lock requires a checksum.
    const conditions = { IfNoneMatch: '*', ChecksumAlgorithm: 'SHA256' } as const;
    const input = { ...this.#object(path), ...conditions, Body: bytes };
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#client.send(new PutObjectCommand(input));
        return true;
      } catch (error) {
        const { name } = asFields(error);
        if (name === 'PreconditionFailed') return false;
        // Another write of the key is under way, and may still fail.
        if (name !== 'ConditionalRequestConflict' || attempt === ATTEMPTS)
          this.#fail('write', path, error);
        await sleep(RETRY_PAUSE_MS * attempt);
      }
    }
  }

  read(path: string): Promise<Buffer | undefined> {
    return this.#download(path, async (body) => Buffer.concat(await Array.fromAsync(body)));
  }

  digest(path: string): Promise<string | undefined> {
    return this.#download(path, sha256OfChunks);
  }

  async first(folder: string, start = ''): Promise<string | undefined> {
    const input = { Bucket: this.#bucket, Prefix: this.#prefix + folder + start, MaxKeys: 1 };
    // A page can be empty although keys follow.
    let token: string | undefined;
    do {
      const page = await this.#client
        .send(new ListObjectsV2Command({ ...input, ContinuationToken: token }))
        .catch((error: unknown) => this.#fail('list', folder, error));
      const key = page.Contents?.[0]?.Key;
      if (key !== undefined && !isHidden(key)) return key.slice(this.#prefix.length);
      token = page.NextContinuationToken;
    } while (token !== undefined);
    return undefined;
  }

  async *versions(folder: string): AsyncGenerator<StoredVersion> {
    let input: ListObjectVersionsCommandInput = {
      Bucket: this.#bucket,
      Prefix: this.#prefix + folder,
    };
    for (;;) {
      const page = await this.#client
        .send(new ListObjectVersionsCommand(input))
        .catch((error: unknown) => this.#fail('list the versions of', folder, error));
      const pathOf = (key = ''): string => key.slice(this.#prefix.length);
      const files = (page.Versions ?? []).map(({ Key, VersionId, Size = 0 }) => ({
        path: pathOf(Key),
        versionId: VersionId,
        bytes: Size,
      }));
      const markers = (page.DeleteMarkers ?? []).map(({ Key, VersionId }) => ({
        path: pathOf(Key),
        versionId: VersionId,
        bytes: 0,
        isDeleteMarker: true,
      }));
      yield* [...files, ...markers].sort((one, other) => compareText(one.path, other.path));
      if (!page.IsTruncated) return;
      input = {
        ...input,
        KeyMarker: page.NextKeyMarker,
        VersionIdMarker: page.NextVersionIdMarker,
      };
    }
  }

  async lockOf({ path, versionId, isDeleteMarker }: StoredVersion): Promise<Lock | undefined> {
    if (isDeleteMarker) return undefined;
    const input = { ...this.#object(path), VersionId: versionId };
    const failIfUnknown = (error: unknown): undefined =>
      showsNoLock(error) ? undefined : this.#fail('read the lock of', path, error);
    const head = await this.#client.send(new HeadObjectCommand(input)).catch(failIfUnknown);
    if (head === undefined) return undefined;
    if (head.ObjectLockLegalHoldStatus === 'ON' || head.ObjectLockEventHold === 'ON')
      return { untilMs: Number.POSITIVE_INFINITY };
    const untilMs = head.ObjectLockRetainUntilDate?.getTime() ?? 0;
    if (untilMs > Date.now()) return { untilMs };
    // HeadObject silently omits a lock that the caller may not read, whereas these requests fail.
    await this.#client.send(new GetObjectRetentionCommand(input)).catch(failIfUnknown);
    await this.#client.send(new GetObjectLegalHoldCommand(input)).catch(failIfUnknown);
    return undefined;
  }

  async remove(versions: readonly StoredVersion[]): Promise<void> {
    await forEachAtOnce(versions, ({ path, versionId }) =>
      this.#client
        .send(new DeleteObjectCommand({ ...this.#object(path), VersionId: versionId }))
        .catch((error: unknown) => this.#fail('delete', path, error)),
    );
  }

  removePartial(): Promise<void> {
    return Promise.resolve();
  }

  /** The SDK's retries end with the headers, so this retries a body that breaks off. */
  async #download<Result>(
    path: string,
    consume: (body: AsyncIterable<Uint8Array>) => Promise<Result>,
  ): Promise<Result | undefined> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.#client
        .send(new GetObjectCommand(this.#object(path)))
        .catch((error: unknown) =>
          asFields(error)['name'] === 'NoSuchKey' ? undefined : this.#fail('read', path, error),
        );
      if (response?.Body === undefined) return undefined;
      try {
        return await consume(response.Body.transformToWebStream());
      } catch (error) {
        if (attempt === ATTEMPTS) this.#fail('read', path, error);
        await sleep(RETRY_PAUSE_MS * attempt);
      }
    }
  }

  #object(path: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + path };
  }

  #fail(action: string, path: string, cause: unknown): never {
    const { message, code } = asFields(cause);
    const place = `s3://${this.#bucket}/${this.#prefix}${path}`;
    throw new Error(`cannot ${action} ${place}: ${message || code}`, { cause });
  }
}

/** Whether a request for a lock failed because there is no such version or lock, or the bucket has no Object Lock. */
function showsNoLock(error: unknown): boolean {
  const { name, message, $metadata: metadata } = asFields(error);
  return (
    asFields(metadata)['httpStatusCode'] === 404 ||
    (name === 'InvalidRequest' && /missing Object ?Lock ?Configuration/i.test(String(message)))
  );
}
