/** Builds the OpenAPI document from the route table. */

import type * as z from 'zod';
import type { Permission } from '../../../core/access/permission.ts';
import { problem } from '../schemas/problem.ts';
import type {
  ApiDocument,
  ContentMap,
  DescribedOperation,
  ResponseObject,
} from './api-document.ts';
import { API_INFO, TAGS } from './api-info.ts';
import { bodySchema } from './body-schema.ts';
import { curlSample } from './curl-sample.ts';
import { convertSchemas, type JsonSchemas } from './json-schemas.ts';
import {
  COMMON_ERRORS,
  type Content,
  type DescribedResponse,
  type Operation,
  usesStore,
} from './operation.ts';
import { describeParameters, pathTemplate, SHARED_PARAMETERS } from './parameters.ts';
import { problemResponses, sharedResponses } from './problem-responses.ts';
import { describeHeaders, HEADER_SCHEMAS } from './response-headers.ts';

export interface DescribedRoute {
  readonly method: string;
  readonly path: string;
  readonly permission: Permission;
  readonly operation: Operation;
}

export function buildDocument(routes: readonly DescribedRoute[]): ApiDocument {
  const routeSchemas = routes.flatMap(({ operation }) => operationSchemas(operation));
  const schemas = convertSchemas([
    problem(),
    ...HEADER_SCHEMAS.map((make) => make()),
    ...routeSchemas,
  ]);
  return {
    openapi: '3.1.0',
    info: API_INFO,
    servers: [{ url: '/' }],
    security: [{}, { bearer: [] }, { basic: [] }],
    tags: TAGS,
    paths: describePaths(routes, schemas),
    components: {
      securitySchemes: {
        bearer: {
          type: 'http',
          scheme: 'bearer',
          bearerFormat: 'JWT',
          description:
            'Required if the service is configured for tokens. `x-permission` names the scope that each operation needs. A `GET` that needs `read` also admits `inspect`.',
        },
        basic: {
          type: 'http',
          scheme: 'basic',
          description: 'A user of a server that was started with `--users`.',
        },
      },
      parameters: SHARED_PARAMETERS,
      headers: describeHeaders(schemas),
      responses: sharedResponses(),
      schemas: Object.fromEntries(
        Object.entries(schemas.components).map(([name, schema]) => [name, bodySchema(schema)]),
      ),
    },
  };
}

function operationSchemas({ query, body, responses }: Operation): z.ZodType[] {
  const contents = [body?.content, ...Object.values(responses).map(({ content }) => content)];
  const described = contents.flatMap((content) => Object.values(content ?? {}));
  return [...(query === undefined ? [] : [query()]), ...described.map(({ schema }) => schema())];
}

function describePaths(
  routes: readonly DescribedRoute[],
  schemas: JsonSchemas,
): ApiDocument['paths'] {
  const paths: { [path: string]: { [method: string]: DescribedOperation } } = {};
  for (const route of routes) {
    const template = pathTemplate(route.path);
    paths[template] = {
      ...paths[template],
      [route.method.toLowerCase()]: describeOperation(route, schemas),
    };
  }
  return paths;
}

function describeOperation(
  { method, path, permission, operation }: DescribedRoute,
  schemas: JsonSchemas,
): DescribedOperation {
  const { id, tag, summary, description, body, responses, errors } = operation;
  const described = Object.entries(responses).map(([status, response]) => {
    return [status, describeResponse(response, usesStore(operation), schemas)] as const;
  });
  return {
    operationId: id,
    'x-permission': permission,
    tags: [tag],
    summary,
    description,
    parameters: describeParameters(path, operation, schemas),
    ...(body && { requestBody: { ...body, content: describeContent(body.content, schemas) } }),
    responses: {
      ...Object.fromEntries(described),
      ...problemResponses([...COMMON_ERRORS, ...errors], usesStore(operation)),
    },
    'x-codeSamples': [curlSample(method, path, operation)],
  };
}

function describeResponse(
  { description, headers = [], content }: DescribedResponse,
  isTimed: boolean,
  schemas: JsonSchemas,
): ResponseObject {
  const names = [
    'X-Request-Id',
    ...(isTimed ? ['Server-Timing'] : []),
    ...headers.map((name) => name.replace('?', '')),
  ];
  const references = names.map((name) => [name, { $ref: `#/components/headers/${name}` }] as const);
  return {
    description,
    headers: Object.fromEntries(references),
    ...(content && { content: describeContent(content, schemas) }),
  };
}

function describeContent(
  content: { readonly [contentType: string]: Content },
  schemas: JsonSchemas,
): ContentMap {
  const described = Object.entries(content).map(([type, { schema, example }]) => {
    const value = {
      schema: bodySchema(schemas.of(schema())),
      ...(example !== undefined && { example }),
    };
    return [type, value] as const;
  });
  return Object.fromEntries(described);
}
