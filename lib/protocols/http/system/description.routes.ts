/** Serves the OpenAPI document and the reference page. Each is built on first use and cached. */

import * as z from 'zod';
import { buildDocument } from '../openapi/build-document.ts';
import { SAMPLE_ORIGIN } from '../openapi/curl-sample.ts';
import { NOT_MODIFIED } from '../openapi/operation.ts';
import { renderReference } from '../reference/reference-page.ts';
import { STYLE } from '../reference/style.ts';
import { lazy } from '../schemas/lazy.ts';
import type { Entity, ResponseHeaders } from '../shared/response.ts';
import { createEntity, entityResponse, sha256 } from '../shared/response.ts';
import type { Route } from '../shared/route.ts';
import { defineRoute, describeJson, rawResponse } from '../shared/route.ts';

/** `all` is a function so that the table can include these routes. */
export function descriptionRoutes(all: () => readonly Route[]): readonly Route[] {
  const document = lazy(() => buildDocument(all()));
  const json = lazy(() => entity(JSON.stringify(document()), 'application/json'));
  let page: (Entity & { readonly variant: string }) | undefined;
  return [
    defineRoute({
      id: 'getApiDocument',
      method: 'GET',
      path: '/v1/openapi.json',
      permission: 'open',
      tag: 'Service',
      summary: 'Get the OpenAPI document',
      description: 'OpenAPI 3.1, generated from the route definitions.',
      response: rawResponse({
        200: {
          ...describeJson('The document.', () => z.looseObject({ openapi: z.literal('3.1.0') })),
          headers: ['ETag'],
        },
        304: NOT_MODIFIED,
      }),
      handle: ({ request }) => entityResponse(request, json()),
    }),
    defineRoute({
      id: 'getReference',
      method: 'GET',
      path: '/v1/docs',
      permission: 'open',
      tag: 'Service',
      summary: 'Get the API reference',
      description: 'The OpenAPI document rendered as HTML, without scripts.',
      response: rawResponse({
        200: {
          description: 'The page.',
          headers: ['ETag'],
          content: { 'text/html': { schema: lazy(() => z.string()) } },
        },
        304: NOT_MODIFIED,
      }),
      handle({ request }) {
        const origin = exampleOrigin(request.raw.url);
        const logins = request.access?.authenticator.methods ?? [];
        const variant = `${origin} ${logins}`;
        if (page?.variant !== variant) {
          page = { ...pageEntity(renderReference(document(), origin, logins)), variant };
        }
        return entityResponse(request, page);
      },
    }),
  ];
}

/** Clients must revalidate, so that a new version shows immediately. */
function entity(text: string, contentType: string, headers: ResponseHeaders = {}): Entity {
  return createEntity(text, {
    'content-type': contentType,
    'cache-control': 'no-cache',
    ...headers,
  });
}

/** The policy allows only the inline stylesheet. */
function pageEntity(text: string): Entity {
  const policy = [
    "default-src 'none'",
    `style-src 'sha256-${sha256(STYLE)}'`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  return entity(text, 'text/html; charset=utf-8', {
    'referrer-policy': 'no-referrer',
    'content-security-policy': policy.join('; '),
  });
}

/** Falls back to the default for an origin that is unsafe in a shell command. */
function exampleOrigin(url: string): string {
  const { origin } = new URL(url);
  return /^https?:\/\/[a-z0-9.:[\]-]+$/.test(origin) ? origin : SAMPLE_ORIGIN;
}
