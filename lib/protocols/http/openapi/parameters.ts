/** Describes path, query and header parameters. */

import { PATH_PARAMETERS } from '../shared/path-parameters.ts';
import type { JsonSchema, Parameter } from './api-document.ts';
import type { JsonSchemas } from './json-schemas.ts';
import type { Operation } from './operation.ts';

export const SHARED_PARAMETERS: { readonly [name: string]: Parameter } = {
  ...Object.fromEntries(
    Object.entries(PATH_PARAMETERS).map(([name, { description, schema, example }]) => [
      pathKey(name),
      {
        name,
        in: 'path',
        required: true,
        description,
        schema: { type: 'string', ...schema },
        example,
      },
    ]),
  ),
  'X-Request-Id': {
    name: 'X-Request-Id',
    in: 'header',
    required: false,
    description:
      'Echoed in the response and in logs. Replaced unless it is 1 to 128 printable ASCII characters.',
    schema: { type: 'string' },
  },
};

export function pathTemplate(path: string): string {
  return path.replaceAll(/:(\w+)/g, '{$1}');
}

export function describeParameters(path: string, operation: Operation, schemas: JsonSchemas) {
  const inPath = [...path.matchAll(/:(\w+)/g)].map(([, name]) => reference(pathKey(name ?? '')));
  const inQuery =
    operation.query === undefined ? [] : queryParameters(schemas.of(operation.query()));
  const inHeaders = (operation.headers ?? []).map(headerParameter);
  // In generated clients, a `body` parameter collides with the request body, so only its alias is listed.
  const hasAlias = inQuery.some(({ name }) => name === 'body_format');
  const listed = inQuery.filter(({ name }) => !hasAlias || name !== 'body');
  return [...inPath, ...listed, ...inHeaders, reference('X-Request-Id')];
}

/** Generators put parameters and schemas into one namespace, where `consumer` would collide with `Consumer`. */
export function pathKey(name: string): string {
  return `${name}_in_path`;
}

function reference(name: string) {
  return { $ref: `#/components/parameters/${name}` };
}

function queryParameters({ properties = {}, required = [] }: JsonSchema): Parameter[] {
  return Object.entries(properties).flatMap(([name, property]) => {
    if (typeof property !== 'object') return [];
    const { description = '', ...schema } = property;
    return [{ name, in: 'query', required: required.includes(name), description, schema }];
  });
}

function headerParameter(header: NonNullable<Operation['headers']>[number]): Parameter {
  const { name, description, example } = header;
  return { name, in: 'header', required: false, description, schema: { type: 'string' }, example };
}
