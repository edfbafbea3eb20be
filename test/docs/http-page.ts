/** Renders the OpenAPI document as docs/reference/http.md. */
import { defaultOf } from '../../lib/protocols/http/openapi/body-schema.ts';

const nameOf = ({ $ref }) => $ref.split('/').at(-1);
const code = (value) => `\`${typeof value === 'string' && value ? value : JSON.stringify(value)}\``;
const link = (title, text = title) =>
  `[${text}](#${title
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')})`;
const cell = (text = '') => text.replaceAll('|', '\\|').replace(/\n+/g, ' ');

function table(head, rows) {
  if (rows.length === 0) return [];
  const lines = [head, head.map(() => '---'), ...rows];
  return lines.map((row) => `| ${row.map((text) => cell(text)).join(' | ')} |`).join('\n');
}

function typesOf(schema) {
  if (schema?.$ref) return [link(nameOf(schema))];
  if (schema?.enum || schema?.const !== undefined) return (schema.enum ?? [schema.const]).map(code);
  const alternatives = schema?.anyOf ?? schema?.oneOf;
  if (alternatives && !schema.type) return alternatives.flatMap(typesOf);
  if (schema?.type === 'array') return [`array of ${typeOf(schema.items)}`];
  const isBounded = schema?.minimum !== undefined && schema.maximum < Number.MAX_SAFE_INTEGER;
  if (isBounded && schema.minimum <= Number.MIN_SAFE_INTEGER)
    return [`${schema.type} (up to ${schema.maximum})`];
  if (isBounded) return [`${schema.type} (${schema.minimum} to ${schema.maximum})`];
  return [schema?.type ?? 'any'].flat();
}

const typeOf = (schema) => [...new Set(typesOf(schema))].join(' or ');

function fieldRow({ name, required, schema, description = '' }) {
  const value = defaultOf(schema ?? {});
  const preset = value === undefined ? '' : ` Default: ${code(value)}.`;
  return [required ? `**${code(name)}**` : code(name), typeOf(schema), description + preset];
}

/** Nested objects without a name of their own are flattened, as in `backoff.base`. */
function fieldRows(schema, path = '') {
  if (schema?.items) return fieldRows(schema.items, `${path}[]`);
  if (!schema?.properties) {
    const alternatives = schema?.anyOf ?? schema?.oneOf ?? [];
    // An object or an array of the same is listed once.
    const objects = alternatives.filter((one) => one.properties);
    return (objects.length > 0 ? objects : alternatives).flatMap((one) => fieldRows(one, path));
  }
  return Object.entries(schema.properties).flatMap(([key, field]) => {
    const name = path ? `${path}.${key}` : key;
    const required = schema.required?.includes(key);
    return [fieldRow({ ...field, name, required, schema: field }), ...fieldRows(field, name)];
  });
}

const fields = (schema) => table(['Field', 'Type', 'Meaning'], fieldRows(schema));

function body(lead, content = {}) {
  const types = Object.entries(content).map(([type, { schema }]) =>
    type === 'application/json' ? `JSON ${typeOf(schema)}` : code(type),
  );
  return [`${lead} ${types.join(', ')}`.trim(), fields(content['application/json']?.schema)];
}

function operationBlocks(operation, components) {
  const parameters = (operation.parameters ?? [])
    .map((one) => (one.$ref ? components.parameters[nameOf(one)] : one))
    .filter((one) => one.in !== 'path' && one.name !== 'X-Request-Id')
    .map((one) => fieldRow(one).toSpliced(1, 0, one.in));
  const responses = Object.entries(operation.responses).filter(([, one]) => !one.$ref);
  const errors = responses
    .filter(([status]) => status >= 400)
    .map(([status, one]) =>
      `${status} ${causesOf(one)
        .map(([name]) => name)
        .join(', ')}`.trim(),
    );
  return [
    `### ${operation.summary}`,
    `${operation.request} · permission: ${operation['x-permission']}`,
    operation.description ?? [],
    table(['Parameter', 'In', 'Type', 'Meaning'], parameters),
    operation.requestBody ? body('**Body:**', operation.requestBody.content) : [],
    responses
      .filter(([status]) => status < 400)
      .map(([status, one]) => body(`**${status}:** ${one.description}`, one.content)),
    errors.length > 0 ? `[Errors](#errors): ${errors.join('; ')}` : [],
  ];
}

const causesOf = ({ description = '' }) =>
  [...description.matchAll(/(`\w+`): (.+?)(?= `\w+`: |$)/g)].map(([, name, meaning]) => [
    name,
    meaning,
  ]);

export function httpPage({ info, tags, paths, components }) {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      ...operation,
      request: code(`${method.toUpperCase()} ${path}`),
    })),
  );
  const sections = tags.map(({ name, description }) => {
    const own = operations.filter((operation) => operation.tags.includes(name));
    const index = own.map(({ summary, request }) => [link(summary), request]);
    return [
      `## ${name}`,
      description,
      table(['Operation', 'Request'], index),
      own.map((operation) => operationBlocks(operation, components)),
    ];
  });
  const causes = [components, ...operations].flatMap(({ responses }) =>
    Object.values(responses).flatMap(causesOf),
  );
  const blocks = [
    '# HTTP reference',
    '<!-- Generated from the OpenAPI document by `npx vitest run test/http/openapi -u`. -->',
    [...tags.map(({ name }) => name), 'Errors', 'Objects'].map((name) => link(name)).join(' · '),
    info.description,
    'Required fields are bold. A running service has this reference at `/v1/docs`, and as OpenAPI 3.1 at `/v1/openapi.json`.',
    sections,
    '## Errors',
    `The body of an error is a ${link('Problem')}.`,
    table(['Code', 'Meaning'], [...new Map(causes)].sort()),
    '## Objects',
    Object.entries(components.schemas).map(([name, schema]) => [
      `### ${name}`,
      schema.description ?? [],
      fields(schema),
    ]),
  ];
  return `${blocks.flat(Infinity).join('\n\n')}\n`;
}
