/** The document avoids the forms that make generated clients misbehave. `test:full` runs the generators themselves. */
import { expect, test } from 'vitest';
import { fieldsOf } from '../../../lib/console/editing/schema-fields.ts';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import type { JsonSchema } from '../../../lib/protocols/http/openapi/api-document.ts';
import { buildDocument } from '../../../lib/protocols/http/openapi/build-document.ts';
import { fieldTable } from '../../../lib/protocols/http/reference/tables.ts';

interface Located {
  readonly path: string;
  readonly schema: JsonSchema;
}

const { paths, components } = buildDocument(ROUTES);

function resolve(schema: JsonSchema): JsonSchema {
  return { ...components.schemas[schema.$ref?.split('/').at(-1)], ...schema };
}

/** Every object in a schema, under any keyword and through references. */
function descendants(value: unknown, path: string): Located[] {
  if (typeof value !== 'object' || value === null) return [];
  const schema = resolve(value);
  const below = Object.entries(schema).flatMap(([key, one]) => descendants(one, `${path}/${key}`));
  return [{ path, schema }, ...below];
}

function allowsNull(schema: JsonSchema): boolean {
  const { type, enum: values = [], anyOf = [], oneOf = [] } = resolve(schema);
  const isListed = [type].flat().includes('null') || values.includes(null);
  return isListed || [...anyOf, ...oneOf].some(allowsNull);
}

const inRequests: Located[] = Object.values(paths)
  .flatMap(Object.values)
  .flatMap(({ operationId, requestBody }) => descendants(requestBody?.content, operationId));

test('IN22: no request body has a `default`, which a generated client would send', () => {
  const pathsWith = (keyword: string): string[] =>
    inRequests.filter(({ schema }) => keyword in schema).map(({ path }) => path);

  expect(pathsWith('default')).toEqual([]);
  expect(pathsWith('x-default')).toContain(
    'changeQueue/application/json/schema/properties/overflow',
  );
});

test('IN22: every optional request field that can be null has `x-omitempty`', () => {
  const nullable = inRequests.flatMap(({ path, schema: { properties = {}, required = [] } }) =>
    Object.entries(properties)
      .filter(([name, field]) => allowsNull(field) && !required.includes(name))
      .map(([name, field]) => ({ path: `${path}/${name}`, isOmitted: field['x-omitempty'] })),
  );

  expect(nullable).not.toEqual([]);
  expect(nullable.filter(({ isOmitted }) => !isOmitted)).toEqual([]);
});

test('IN22: the parameters of an operation differ in more than case and punctuation', () => {
  for (const { operationId, parameters = [] } of Object.values(paths).flatMap(Object.values)) {
    const names = parameters
      .map((one) => components.parameters[one.$ref?.split('/').at(-1)] ?? one)
      .map(({ name }) => name.toLowerCase().replaceAll(/[-_]/g, ''));
    expect(names, operationId).toEqual([...new Set(names)]);
  }
});

test('IN22: every response header is a plain scalar', () => {
  for (const [name, { schema }] of Object.entries(components.headers)) {
    expect(schema.type, name).toBeOneOf(['string', 'integer', 'boolean']);
    expect(schema, name).not.toHaveProperty('contentMediaType');
  }
});

test('IN22: the reference and the console show the defaults of a body', () => {
  const settings = components.schemas.QueueSettings;
  const fallbacks = fieldsOf(settings).map(({ name, fallback }) => [name, fallback]);

  expect(JSON.stringify(fieldTable(settings))).toContain('Default: <code>drop-head</code>');
  expect(Object.fromEntries(fallbacks)).toMatchObject({
    overflow: 'drop-head',
    count_deliveries: 'false',
    'backoff.cap': '5m',
  });
});

test('IN22: a receive lists only JSON, so that a generated client returns its fields', () => {
  const types = Object.entries(paths)
    .filter(([path]) => path.endsWith('/receive'))
    .flatMap(([, { post }]) => Object.keys(post.responses[200].content));

  expect([...new Set(types)]).toEqual(['application/json']);
});
