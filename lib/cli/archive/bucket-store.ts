/** An archive in S3, with the caller's own credentials. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ListObjectVersionsCommandInput,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { loadEach } from '../../reports/loading.ts';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import { asFields } from '../../wire/fields.ts';
import type { ArchiveStore, Lock, StoredVersion } from './stored-files.ts';

/** The SDK would wait forever on a silent connection. */
const SILENCE_MS_MAX = 15_000;
const CONFLICT_ATTEMPTS = 5;
const CONFLICT_PAUSE_MS = 200;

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
        if (name !== 'ConditionalRequestConflict' || attempt === CONFLICT_ATTEMPTS)
          this.#fail('write', path, error);
        await sleep(CONFLICT_PAUSE_MS * attempt);
      }
    }
  }

  async read(path: string): Promise<Buffer | undefined> {
    try {
      const { Body } = await this.#client.send(new GetObjectCommand(this.#object(path)));
      return Body && Buffer.from(await Body.transformToByteArray());
    } catch (error) {
      return asFields(error)['name'] === 'NoSuchKey' ? undefined : this.#fail('read', path, error);
    }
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
      if (key !== undefined) return key.slice(this.#prefix.length);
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
      for (const { Key, VersionId, Size = 0 } of page.Versions ?? [])
        yield { path: pathOf(Key), versionId: VersionId, bytes: Size };
      for (const { Key, VersionId } of page.DeleteMarkers ?? [])
        yield { path: pathOf(Key), versionId: VersionId, bytes: 0, isDeleteMarker: true };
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
    const head = await this.#client
      .send(new HeadObjectCommand({ ...this.#object(path), VersionId: versionId }))
      .catch((error: unknown) => this.#fail('read the lock of', path, error));
    if (head.ObjectLockLegalHoldStatus === 'ON') return { untilMs: Number.POSITIVE_INFINITY };
    const untilMs = head.ObjectLockRetainUntilDate?.getTime() ?? 0;
    return untilMs > Date.now() ? { untilMs } : undefined;
  }

  async erase(_folder: string, versions: readonly StoredVersion[]): Promise<void> {
    await loadEach(versions, undefined, ({ path, versionId }) =>
      this.#client
        .send(new DeleteObjectCommand({ ...this.#object(path), VersionId: versionId }))
        .catch((error: unknown) => this.#fail('delete', path, error)),
    );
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
