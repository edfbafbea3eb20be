/** The requests sent to S3 and the mapping of its errors, without a service. */
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { deleteInParts, ThrottledDeletion } from '../../../lib/stores/aws/shared/objects.ts';
import {
  type AwsFaults,
  type Fault,
  INTERNAL_ERROR,
  LOST_ANSWER,
  NO_CONNECTION,
  PUT_CONFLICT,
  RESET,
  SILENCE,
  SLOW_DOWN,
  untilDeadline,
} from '../../support/aws/aws-faults.ts';
import { createOfflineAws } from '../../support/aws/offline-aws.ts';
import { settle } from '../../support/manual-clock.ts';

const BYTES = new Uint8Array([1, 2, 3]);
const EXISTS: Fault = { kind: 'error', status: 412, code: 'PreconditionFailed' };
const NOT_THERE: Fault = { kind: 'error', status: 404, code: 'NoSuchKey' };
const PAST_THE_END: Fault = { kind: 'error', status: 416, code: 'InvalidRange' };
const DENIED: Fault = { kind: 'error', status: 403, code: 'AccessDenied' };

function times(count: number, fault: Fault): Fault[] {
  return Array.from({ length: count }, () => fault);
}

function xml(body: string): Fault {
  return { kind: 'answer', status: 200, body: `<?xml version="1.0"?>${body}` };
}

async function outcomeOf(result: Promise<unknown>): Promise<unknown> {
  return await result.catch(({ name, kind, sideEffects }) =>
    name === 'StoreError' ? `${kind} ${sideEffects}` : name,
  );
}

test('a put is conditional and carries its length and a checksum', async () => {
  const { objects, faults } = createOfflineAws();
  await objects.put('ab/1/c/x', BYTES);

  const checksum = Buffer.alloc(4);
  checksum.writeUInt32BE(crc32(BYTES));
  const [request] = faults.requests('PutObject');
  expect(request?.headers).toMatchObject({
    'if-none-match': '*',
    'content-length': '3',
    'x-amz-checksum-crc32': checksum.toString('base64'),
  });
  expect(request?.body).toBe('\x01\x02\x03');
});

test('a large put is sent without Expect: 100-continue', async () => {
  const { objects, faults } = createOfflineAws();
  await objects.put('ab/1/s/x', new Uint8Array(8 * 1_024 * 1_024));

  const [request] = faults.requests('PutObject');
  expect(request?.headers).toMatchObject({ 'content-length': '8388608' });
  expect(Object.keys(request?.headers ?? {}).map((name) => name.toLowerCase())).not.toContain(
    'expect',
  );
});

interface Case {
  readonly met: string;
  readonly faults: readonly Fault[];
  readonly outcome: string | undefined;
  readonly sent: number;
}

test.each<Case>([
  { met: 'success', faults: [], outcome: undefined, sent: 1 },
  {
    met: 'its own earlier attempt having succeeded',
    faults: [LOST_ANSWER, EXISTS],
    outcome: undefined,
    sent: 2,
  },
  { met: 'its own attempt in flight', faults: [RESET, PUT_CONFLICT], outcome: undefined, sent: 3 },
  { met: 'throttling', faults: [SLOW_DOWN, SLOW_DOWN], outcome: undefined, sent: 3 },
  {
    met: 'transient errors',
    faults: [INTERNAL_ERROR, RESET, NO_CONNECTION],
    outcome: undefined,
    sent: 4,
  },
  { met: 'persistent errors', faults: times(4, LOST_ANSWER), outcome: 'unavailable none', sent: 4 },
  {
    met: 'persistent throttling',
    faults: untilDeadline(4, SLOW_DOWN),
    outcome: 'unavailable none',
    sent: 4,
  },
  {
    met: 'a persistent conflict',
    faults: untilDeadline(8, PUT_CONFLICT),
    outcome: 'unavailable none',
    sent: 8,
  },
  { met: 'denied access', faults: [DENIED], outcome: 'unavailable none', sent: 1 },
])('a put handles $met', async ({ faults, outcome, sent }) => {
  const { objects, faults: network } = createOfflineAws();
  network.next('PutObject', ...faults);

  expect(await outcomeOf(objects.put('a', BYTES))).toBe(outcome);
  expect(network.requests('PutObject')).toHaveLength(sent);
});

test('a missing object is not an error', async () => {
  const { objects, faults } = createOfflineAws();
  faults.next('GetObject', NOT_THERE, RESET, NOT_THERE);

  expect(await objects.get('a')).toBeUndefined();
  expect(await objects.getRange('a', { start: 0, end: 3 })).toBeUndefined();
  expect(faults.requests('GetObject')).toHaveLength(3);
});

test('a range is half-open', async () => {
  const { objects, faults } = createOfflineAws();
  faults.next('GetObject', { kind: 'answer', status: 206, body: 'abc' });

  expect(await objects.getRange('a', { start: 4, end: 7 })).toEqual(
    new Uint8Array(Buffer.from('abc')),
  );
  expect(faults.requests('GetObject')[0]?.headers).toMatchObject({ range: 'bytes=4-6' });
});

test.each([
  ['inside', { kind: 'answer', status: 206, body: 'ab' } as const],
  ['before', PAST_THE_END],
])('an object that ends %s the range is corrupt', async (_where, fault) => {
  const { objects, faults } = createOfflineAws();
  faults.next('GetObject', fault);

  expect(await outcomeOf(objects.getRange('a', { start: 4, end: 7 }))).toBe('corrupt none');
});

test('a slow GET is hedged, and the first response wins', async () => {
  const { objects, faults, clock, metrics } = createOfflineAws();
  faults.next('GetObject', SILENCE, { kind: 'answer', status: 200, body: 'abc' });
  const bytes = objects.get('a');
  await settle();
  await clock.advance(500);

  expect(await bytes).toEqual(new Uint8Array(Buffer.from('abc')));
  expect(clock.waiting()).toBe(0);
  expect(metrics('varve_aws_hedged_gets_total')).toEqual(['varve_aws_hedged_gets_total 1']);
  expect(metrics('varve_aws_requests_total')).toEqual([
    'varve_aws_requests_total{service="s3",operation="GetObject",outcome="done"} 1',
  ]);
});

test('a listing continues after its last name', async () => {
  const { objects, faults } = createOfflineAws();
  const contents = '<Contents><Key>p/a</Key></Contents><Contents><Key>p/b</Key></Contents>';
  faults.next(
    'ListObjectsV2',
    xml(`<ListBucketResult><IsTruncated>true</IsTruncated>${contents}</ListBucketResult>`),
    xml('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'),
  );

  expect(await objects.list({ prefix: 'p/' })).toEqual({ names: ['p/a', 'p/b'], next: 'p/b' });
  expect(await objects.list({ prefix: 'p/', page: 'p/b' })).toEqual({ names: [] });
  expect(faults.requests('ListObjectsV2').map(({ query }) => query)).toEqual([
    { 'list-type': '2', prefix: 'p/' },
    { 'list-type': '2', prefix: 'p/', 'start-after': 'p/b' },
  ]);
});

test('an empty truncated page continues by its token, or from the start if that is rejected', async () => {
  const { objects, faults } = createOfflineAws();
  const truncated =
    '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>';
  faults.next(
    'ListObjectsV2',
    xml(`<ListBucketResult>${truncated}</ListBucketResult>`),
    { kind: 'error', status: 400, code: 'InvalidArgument' },
    xml('<ListBucketResult><Contents><Key>p/a</Key></Contents></ListBucketResult>'),
  );

  const { next } = await objects.list({ prefix: 'p/' });
  expect(await objects.list({ prefix: 'p/', page: next })).toEqual({ names: ['p/a'] });
  expect(faults.requests('ListObjectsV2').map(({ query }) => query)).toEqual([
    { 'list-type': '2', prefix: 'p/' },
    { 'list-type': '2', prefix: 'p/', 'continuation-token': 't' },
    { 'list-type': '2', prefix: 'p/' },
  ]);
});

test('only requests with a body carry a checksum', async () => {
  const { objects, faults } = createOfflineAws();
  faults.next('GetObject', { kind: 'answer', status: 200, body: 'a' });
  await Promise.all([objects.put('a', BYTES), objects.get('a'), objects.deleteMany(['a'])]);

  expect(faults.requests('PutObject')[0].headers).toHaveProperty('x-amz-checksum-crc32');
  expect(faults.requests('DeleteObjects')[0].headers).toHaveProperty('x-amz-checksum-crc32');
  expect(JSON.stringify(faults.requests('GetObject'))).not.toMatch(/checksum/i);
  expect(await objects.presignedUrl('a', 60)).not.toMatch(/checksum/i);
});

test('deletions are sent in batches of a thousand, and retried after a lost response', async () => {
  const { objects, faults } = createOfflineAws();
  faults.next('DeleteObjects', LOST_ANSWER, DELETED, DELETED);
  await objects.deleteMany(Array.from({ length: 1_001 }, (_, n) => `n${n}`));

  const counts = faults.requests('DeleteObjects').map(({ body }) => body.split('<Key>').length - 1);
  expect(counts).toEqual([1_000, 1_000, 1]);
});

const DELETED = xml('<DeleteResult></DeleteResult>');

function failedKeys(code: string, keys: readonly string[]): Fault {
  const errors = keys.map((key) => `<Error><Key>${key}</Key><Code>${code}</Code></Error>`);
  return xml(`<DeleteResult>${errors.join('')}</DeleteResult>`);
}

function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_, n) => `n${n}`);
}

function keysSent(faults: AwsFaults): string[][] {
  return faults
    .requests('DeleteObjects')
    .map(({ body }) => [...body.matchAll(/<Key>(.*?)</g)].map(([, key]) => key));
}

test('T27: only the keys that failed are deleted again', async () => {
  const { objects, faults } = createOfflineAws();
  const failures = [failedKeys('InternalError', ['b', 'c']), failedKeys('InternalError', ['c'])];
  faults.next('DeleteObjects', ...failures, DELETED);
  await objects.deleteMany(['a', 'b', 'c']);

  expect(keysSent(faults)).toEqual([['a', 'b', 'c'], ['b', 'c'], ['c']]);
});

test.each([
  ['InternalError', 4],
  ['AccessDenied', 1],
])('T27: a key that keeps failing with %s is named after %i requests', async (code, sent) => {
  const { objects, faults } = createOfflineAws();
  faults.next('DeleteObjects', ...times(sent, failedKeys(code, ['b'])));

  await expect(objects.deleteMany(['a', 'b'])).rejects.toMatchObject({
    message: `DeleteObjects failed for 1 objects: b: ${code}`,
    kind: 'unavailable',
    sideEffects: 'possible',
  });
  expect(keysSent(faults)).toHaveLength(sent);
});

test.each([
  ['as a whole', SLOW_DOWN],
  ['key by key', failedKeys('SlowDown', namesOf(101))],
])('T28: a deletion of over 100 keys that is throttled %s is not sent again', async (_, fault) => {
  const { objects, faults } = createOfflineAws();
  faults.next('DeleteObjects', fault, DELETED);

  await expect(objects.deleteMany(namesOf(101))).rejects.toBeInstanceOf(ThrottledDeletion);
  expect(keysSent(faults)).toHaveLength(1);
});

test.each([
  ['a deletion of 100 keys', SLOW_DOWN, [100, 100]],
  ['the rest of a large one', failedKeys('SlowDown', namesOf(2)), [1_000, 2]],
])('T28: %s is sent again after throttling', async (_, fault, counts) => {
  const { objects, faults } = createOfflineAws();
  faults.next('DeleteObjects', fault, DELETED);
  await objects.deleteMany(namesOf(counts[0]));

  expect(keysSent(faults).map(({ length }) => length)).toEqual(counts);
});

test('T28: a large deletion that no run repeats outlasts throttling in parts', async () => {
  const { objects, faults } = createOfflineAws();
  faults.next('DeleteObjects', SLOW_DOWN, DELETED, DELETED);
  await deleteInParts(objects, namesOf(101));

  expect(keysSent(faults).map(({ length }) => length)).toEqual([100, 100, 1]);
});

test('a presigned URL needs no request', async () => {
  const { objects, faults } = createOfflineAws();
  const url = new URL(await objects.presignedUrl('ab/x', 300));

  expect(`${url.origin}${url.pathname}`).toBe('http://offline.test/bucket/ab/x');
  expect(url.searchParams.get('X-Amz-Expires')).toBe('300');
  expect(faults.requests('GetObject')).toEqual([]);
});

test('presigning without credentials fails as unavailable', async () => {
  const credentials = async () => {
    throw Object.assign(new Error('made up'), { name: 'CredentialsProviderError' });
  };
  const { objects } = createOfflineAws({ credentials });

  expect(await outcomeOf(objects.presignedUrl('ab/x', 300))).toBe('unavailable none');
});
