/** Sends a time in each offset field that the OpenAPI document has. */
import { expect, onTestFinished, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { pathTemplate } from '../../../lib/protocols/http/openapi/parameters.ts';
import { document } from '../../support/http/described-answer.ts';
import { createExampleApi } from '../../support/http/example-api.ts';

const TIME_MS = 1_793_354_400_000;

/** What each offset field needs beside it. */
const OFFSET_FIELDS = {
  before: {},
  commit: { consumer: 'audit' },
  expected_offset: {},
  from: {},
  from_default: { consumer: 'new' },
  from_offset: {},
  next: {},
  offsets: {},
  original_offsets: {},
  processed: {},
  start: {},
  start_after: {},
  through: {},
};
/** Their descriptions mention an offset. */
const OTHER_NUMBERS = ['consumer_limit', 'generation'];
/** Each of these excludes the others. */
const ALTERNATIVES = ['all', 'next', 'offsets', 'processed', 'through'];

const resolve = (schema) =>
  schema?.$ref ? document.components.schemas[schema.$ref.split('/').at(-1)] : schema;
const formsOf = (schema) =>
  schema ? [schema, ...(schema.anyOf ?? schema.oneOf ?? []).map(resolve).flatMap(formsOf)] : [];
const isNumeric = (schema) =>
  formsOf(schema).some(
    ({ type, items }) => [type].flat().includes('integer') || isNumeric(resolve(items)),
  );

function bodyFields(schema, path = []) {
  return formsOf(resolve(schema)).flatMap(({ properties = {}, items }) => [
    ...(items ? bodyFields(items, [...path, 0]) : []),
    ...Object.entries(properties).flatMap(([name, field]) => [
      { name, path, schema: resolve(field), description: field.description },
      ...bodyFields(field, [...path, name]),
    ]),
  ]);
}

const fields = ROUTES.flatMap((route) => {
  const { parameters, requestBody } =
    document.paths[pathTemplate(route.path)][route.method.toLowerCase()];
  return [
    ...parameters.filter((one) => one.in === 'query'),
    ...bodyFields(requestBody?.content['application/json']?.schema),
  ].map((field) => ({ ...field, route, id: route.operation.id }));
});

const cases = fields.filter(
  ({ name, schema }) => name in OFFSET_FIELDS && (isNumeric(schema) || name === 'offsets'),
);

function requestWith({ route, name, path, schema }, time) {
  const value = schema.type === 'array' ? [time] : time;
  const given = { ...OFFSET_FIELDS[name], [name]: value };
  const required = route.operation.id.startsWith('readSuperStream') && { key: 'a' };
  // Only a new group takes its `start`.
  const line = `${route.method} ${examplePath(route.path)}${name === 'start' ? '-new' : ''}`;
  const { body: text } = route.operation.example;
  const example = JSON.parse(text ?? '{}');
  if (path === undefined)
    return [`${line}?${new URLSearchParams({ ...required, ...given })}`, text && { body: example }];
  if (ALTERNATIVES.includes(name)) for (const other of ALTERNATIVES) delete example[other];
  if (name === 'from_default') delete example.from;
  if (path[0] === 'settle') {
    const claim = JSON.parse(
      ROUTES.find((one) => one.path === route.path.replace(/receive$/, 'ack')).operation.example
        .body,
    ).claim;
    return [line, { body: { ...example, settle: { claim, ...given } } }];
  }
  return [line, { body: { ...required, ...example, ...given } }];
}

test('O30: every number that is described as an offset is tried', () => {
  const untried = fields
    .filter(({ schema }) => isNumeric(schema))
    .filter(({ name, description, schema }) =>
      /offset|position/i.test(`${name} ${description ?? schema.description}`),
    )
    .filter(({ name }) => !(name in OFFSET_FIELDS || OTHER_NUMBERS.includes(name)));

  expect(untried.map(({ id, name }) => `${id} ${name}`)).toEqual([]);
  expect(new Set(cases.map(({ name }) => name))).toEqual(new Set(Object.keys(OFFSET_FIELDS)));
});

test.for(cases)('O30: $id refuses a time in $name', async (one) => {
  const api = await createExampleApi(one.route);
  onTestFinished(() => api.close());
  // The stream of an original offset is unknown, so seconds could be one.
  const times = one.name === 'original_offsets' ? [TIME_MS] : [TIME_MS, TIME_MS / 1_000];
  const isCondition = one.id === 'publishMessages';

  for (const time of times) {
    expect((await api.call(...requestWith(one, time))).json()).toMatchObject(
      isCondition ? { status: 412 } : { status: 400, field: one.name },
    );
  }
});
