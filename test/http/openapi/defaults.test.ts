/** Sending every documented default must equal omitting them. Generated clients send those of a query. */
import { expect, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { defaultOf } from '../../../lib/protocols/http/openapi/body-schema.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { pathTemplate } from '../../../lib/protocols/http/openapi/parameters.ts';
import { document } from '../../support/http/described-answer.ts';
import { createExampleApi } from '../../support/http/example-api.ts';

const resolve = (schema) =>
  schema?.$ref ? document.components.schemas[schema.$ref.split('/').at(-1)] : schema;
const defaultsOf = (entries) =>
  Object.fromEntries(
    entries
      .filter(([, schema]) => defaultOf(schema) !== undefined)
      .map(([name, schema]) => [name, defaultOf(schema)]),
  );

/** Inputs that change what omitting another field means. */
const CONTEXTS = [{ consumer: 'audit' }, { consumer: 'new' }, { max_age: '1h' }];

const REQUIRED = { traceMessages: { offsets: 0 }, readSuperStream: { key: 'a' } };

const cases = ROUTES.flatMap((route) => {
  const { parameters, requestBody } =
    document.paths[pathTemplate(route.path)][route.method.toLowerCase()];
  const inQuery = parameters
    .filter((one) => one.in === 'query')
    .map(({ name, schema }) => [name, schema]);
  const inBody = Object.entries(
    resolve(requestBody?.content['application/json'].schema)?.properties ?? {},
  );
  return Object.entries({ query: inQuery, body: inBody }).flatMap(([part, fields]) => {
    const defaults = defaultsOf(fields);
    if (Object.keys(defaults).length === 0) return [];
    const contexts = CONTEXTS.filter((context) => fields.some(([name]) => name in context));
    return [{}, ...contexts].map((context) => ({ route, part, defaults, context }));
  });
});

async function send({ route, part, context }, defaults) {
  const api = await createExampleApi(route);
  await api.call('PUT /v1/streams/orders/consumers/audit', { body: { next: 1 } });
  const { example } = route.operation;
  const { from: _, ...body } = JSON.parse(example.body ?? '{}');
  const query =
    part === 'query'
      ? new URLSearchParams({ ...REQUIRED[route.operation.id], ...defaults, ...context })
      : '';
  const response = await api.call(
    `${route.method} ${examplePath(route.path)}?${query}`,
    part === 'body' ? { body: { ...defaults, ...body, ...context } } : example.body && { body },
  );
  const value = JSON.parse(
    response.text.replaceAll(/[0-9a-f]{32,}/g, 'id') || '{}',
    (key, field) => (key === 'source' || key === 'url' ? undefined : field),
  );
  // A stream echoes which settings were declared; only the effective values must agree.
  return { ...value, status: response.status, ...(value.effective_settings && { settings: null }) };
}

test.each(cases)(
  '$route.operation.id: $part defaults equal omission with $context',
  async (one) => {
    const omitted = await send(one, {});

    expect([200, 201, 204, 409]).toContain(omitted.status);
    expect(await send(one, one.defaults)).toEqual(omitted);
  },
);
