/** Plays CloudFormation against the custom resource of `varve/cdk`, with the API in process. */
import process from 'node:process';
import timers from 'node:timers/promises';
import { expect, vi } from 'vitest';
import { handler } from '../../lib/deploy/cdk/apply-definitions.ts';
import { createApi } from '../support/api.ts';
import { createFetchApp } from '../support/http/fetch-app.ts';

const AWS = 'http://127.0.0.1:1';
export const UPDATED = '2026-01-31T09:00:00Z';
const later = timers.setTimeout;

export function createStack(properties = {}, apiOptions = {}) {
  const api = createApi(apiOptions);
  const app = createFetchApp(api.http);
  const aws = { status: '', isProtected: false, isApiGone: false, lostResponses: 0, response: {} };
  for (const name of ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'REGION'])
    vi.stubEnv(`AWS_${name}`, 'test');
  vi.stubEnv('AWS_ENDPOINT_URL', AWS).stubEnv('VARVE_URL', AWS);
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  vi.spyOn(timers, 'setTimeout').mockImplementation((ms, ...rest) =>
    later(ms === 5_000 ? 0 : ms, ...rest),
  );
  vi.stubGlobal('fetch', async (url, init) => {
    const request = new Request(url, init);
    if (url.includes('/v1/'))
      return aws.isApiGone ? new Response('', { status: 403 }) : app.fetch(request);
    if (init.method === 'PUT') {
      if (aws.lostResponses-- > 0) return new Response('', { status: 503 });
      aws.response = await request.json();
      return new Response();
    }
    if (!request.headers.has('x-amz-target'))
      return new Response(
        `<StackStatus>${aws.status}_IN_PROGRESS</StackStatus><LastUpdatedTime>${UPDATED}</LastUpdatedTime>`,
      );
    return await answerDynamoDb(request);
  });
  async function answerDynamoDb(request: Request): Promise<Response> {
    if (aws.tableError) return Response.json({ __type: aws.tableError }, { status: 400 });
    if (request.headers.get('x-amz-target').endsWith('GetItem')) {
      const { TableName } = await request.json();
      return Response.json({ Item: aws.layoutItems?.[TableName] });
    }
    aws.isProtected = (await request.json()).DeletionProtectionEnabled ?? aws.isProtected;
    return Response.json({
      Table: {
        DeletionProtectionEnabled: aws.isProtected,
        CreationDateTime: aws.createdSeconds ?? Date.now() / 1_000,
      },
    });
  }
  /** Takes a document, or all properties of the resource. */
  const of = (given) =>
    !given || given.Document ? given : { ...properties, Document: JSON.stringify(given) };
  const send = (status, RequestType) => async (document, old) => {
    Object.assign(aws, { status, response: {} });
    await handler({
      RequestType,
      ResponseURL: AWS,
      StackId: 's',
      ResourceProperties: of(document),
      OldResourceProperties: of(old),
    });
    return aws.response.Status;
  };
  const exported = async () => (await api.call('GET /v1/definitions')).json();
  return {
    api,
    aws,
    create: send('CREATE', 'Create'),
    undoCreate: send('ROLLBACK', 'Delete'),
    update: send('UPDATE', 'Update'),
    undoUpdate: send('UPDATE_ROLLBACK', 'Update'),
    delete: send('DELETE', 'Delete'),
    deploy(next, old) {
      return old ? this.update(next, old) : this.create(next);
    },
    rollBack(next, old) {
      return old ? this.undoUpdate(old, next) : this.undoCreate(next);
    },
    exported,
    targets: async () => targetsOf(await exported()),
    /** Changes resources as an operator would, past the stack. */
    async operate(body) {
      const response = await api.call('POST /v1/definitions', { body });
      expect(response.status, response.text).toBe(200);
    },
    [Symbol.asyncDispose]: () => api.close(),
  };
}

export const targetsOf = ({ groups = [], queues = [] } = {}) =>
  Object.fromEntries(
    [...groups, ...queues].flatMap(({ name, push }) => (push ? [[name, push.function]] : [])),
  );

export const logged = (event) =>
  process.stdout.write.mock.calls
    .filter(([line]) => line.includes(`"${event}"`))
    .map(([line]) => JSON.parse(line));

export async function rolledBack(stack, earlier, failed) {
  expect(await stack.update(failed, earlier)).toBe('SUCCESS');
  const deployed = await stack.exported();
  await stack.undoUpdate(earlier, failed);
  expect(logged('rollback_incomplete')).toEqual([]);
  return { deployed, restored: await stack.exported() };
}
