/** The OpenAPI document is complete and consistent, and changes only deliberately. */
import { expect, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { buildDocument } from '../../../lib/protocols/http/openapi/build-document.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { ERROR_CODES, type ErrorCode } from '../../../lib/wire/error-codes.ts';
import { httpPage } from '../../docs/http-page.ts';
import { describeAnswer } from '../../support/http/described-answer.ts';
import { createExampleApi } from '../../support/http/example-api.ts';

const document = buildDocument(ROUTES);
const text = JSON.stringify(document, undefined, 2);
const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, operation]) => ({ path, method, operation })),
);

test('matches the golden file', async () => {
  const hint =
    'the description of the API has changed: if that is meant, update it with `npx vitest run test/http/openapi -u` and look at the difference';

  await expect(`${text}\n`, hint).toMatchFileSnapshot('../../golden/openapi.json');
  await expect(httpPage(JSON.parse(text)), hint).toMatchFileSnapshot(
    '../../../docs/reference/http.md',
  );
});

test('has every route, and nothing else', () => {
  const routes = ROUTES.map(({ method, path }) => {
    return `${method} ${path.replaceAll(/:(\w+)/g, '{$1}')}`;
  });

  expect(operations.map(({ method, path }) => `${method.toUpperCase()} ${path}`).sort()).toEqual(
    routes.sort(),
  );
});

test('has unique operation ids', () => {
  const ids = operations.map(({ operation }) => operation.operationId);

  expect([...new Set(ids)]).toEqual(ids);
});

test.each(operations)('describes $operation.operationId and each of its parameters', (one) => {
  const { summary, description, tags, parameters } = one.operation;
  const inPath = [...one.path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
  const references = parameters.map((parameter) => ('$ref' in parameter ? parameter.$ref : ''));

  expect([summary, description]).toEqual([
    expect.stringMatching(/^[A-Z].*[^.]$/),
    expect.stringMatching(/\.$/),
  ]);
  expect(document.tags.map(({ name }) => name)).toContain(tags[0]);
  for (const name of inPath)
    expect(references).toContain(`#/components/parameters/${name}_in_path`);
  expect(
    parameters.filter((parameter) => !('$ref' in parameter) && parameter.description === ''),
  ).toEqual([]);
});

test('has no dangling reference and no unused component', () => {
  const references = new Set([...text.matchAll(/"#\/components\/([^"]+)"/g)].map(([, to]) => to));
  for (const name of document.security.flatMap(Object.keys))
    references.add(`securitySchemes/${name}`);
  const components = Object.entries(document.components).flatMap(([kind, named]) =>
    Object.keys(named).map((name) => `${kind}/${name}`),
  );

  expect([...references].sort()).toEqual(components.sort());
});

test('lists every error code under its own status', () => {
  const matches = [
    ...text.matchAll(/"status": \{\s+"const": (\d+)\s+\},\s+"code": \{\s+"enum": (\[[^\]]*\])/g),
  ];
  const pairs = matches.flatMap(([, status, codes = '[]']) => {
    const parsed: readonly ErrorCode[] = JSON.parse(codes);
    return parsed.map((code) => [Number(status), code] as const);
  });
  // A request timeout (408) reuses the code of a malformed request.
  const wrong = pairs.filter(
    ([status, code]) => status !== 408 && ERROR_CODES[code].status !== status,
  );

  expect(pairs.length).toBeGreaterThan(100);
  expect(wrong).toEqual([]);
});

test.each(ROUTES)('has an example that succeeds: $operation.id', async (route) => {
  const api = await createExampleApi(route);
  const { query, contentType, body } = route.operation.example;
  const line = `${route.method} ${examplePath(route.path)}${query === undefined ? '' : `?${query}`}`;
  const headers = contentType === undefined ? {} : { 'content-type': contentType };
  const response = await api.call(line, { headers, ...(body !== undefined && { body }) });

  expect([response.status, response.text]).toEqual([
    expect.toSatisfy((status) => status < 300),
    response.text,
  ]);
  expect(describeAnswer(line, response).faults).toEqual([]);
});

test('component names are distinct as type names, which code generators require', () => {
  const { schemas, parameters, responses } = document.components;
  const names = [schemas, parameters, responses]
    .flatMap(Object.keys)
    .map((name) => name.replace(/[_-]/g, '').toLowerCase());

  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
});
