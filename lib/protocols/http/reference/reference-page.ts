/** Renders the OpenAPI document as one HTML page. It has no scripts or external assets, so it works offline. */
import type { ApiDocument, JsonSchema, ResponseObject } from '../openapi/api-document.ts';
import { Html, html, inline, paragraphs } from './html.ts';
import { type Endpoint, operationArticle, type PageContext } from './operation-article.ts';
import { schemaAnchor, typeText } from './schema-text.ts';
import { STYLE } from './style.ts';
import { errorTable, fieldTable, parameterTable } from './tables.ts';

export function renderReference(
  document: ApiDocument,
  origin: string,
  logins: PageContext['logins'] = [],
): string {
  const context = { document, origin, logins };
  const { info } = document;
  const page = html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${info.title} API</title>
<style>${new Html(STYLE)}</style>
</head>
<body>
<nav class="beside" aria-label="Contents">${contents(document)}</nav>
<main>
<header>
<h1>${info.title} <span>HTTP API</span></h1>
${paragraphs(info.description)}
<p>Generated from <a href="openapi.json">openapi.json</a>.</p>
<nav class="above" aria-label="Contents"><details><summary>Contents</summary>${contents(document)}</details></nav>
</header>
${document.tags.map((tag) => section(tag, context))}
${everywhere(context)}
${schemas(document)}
</main>
</body>
</html>
`;
  return page.text;
}

function endpointsOf({ paths }: ApiDocument, tag: string): Endpoint[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods)
      .filter(([, operation]) => operation.tags.includes(tag))
      .map(([method, operation]) => ({ method: method.toUpperCase(), path, operation })),
  );
}

function contents(document: ApiDocument): Html {
  const sections = document.tags.map(({ name }) => {
    const operations = endpointsOf(document, name).map(
      ({ operation: { operationId, summary } }) =>
        html`<li><a href="#${operationId}">${summary}</a></li>`,
    );
    return html`<li><a href="#${name.toLowerCase()}">${name}</a><ul>${operations}</ul></li>`;
  });
  return html`<ul class="contents">${sections}<li><a href="#everywhere">All operations</a></li><li><a href="#schemas">Schemas</a></li></ul>`;
}

function section({ name, description }: ApiDocument['tags'][number], context: PageContext): Html {
  const operations = endpointsOf(context.document, name);
  return html`<section id="${name.toLowerCase()}">
<h2>${name}</h2>
<p class="lead">${inline(description)}</p>
${operations.map((endpoint) => operationArticle(endpoint, context))}
</section>`;
}

function everywhere(context: PageContext): Html {
  const { parameters, responses } = context.document.components;
  const headers = Object.values(parameters).filter((parameter) => parameter.in === 'header');
  const byStatus = Object.values(responses).map(
    (response) => [statusOf(response), response] as const,
  );
  return html`<section id="everywhere">
<h2>All operations</h2>
<p class="lead">Headers and errors common to all operations.</p>
<article>
<h4>Request headers</h4>
${parameterTable(headers)}
<h4>Errors</h4>
${errorTable(byStatus)}
</article>
</section>`;
}

function statusOf({ content = {} }: ResponseObject): string {
  const status = content['application/problem+json']?.schema.properties?.['status'];
  return typeof status === 'object' ? String(status.const) : '';
}

function schemas({ components }: ApiDocument): Html {
  const articles = Object.entries(components.schemas).map(([name, schema]) =>
    schemaArticle(name, schema),
  );
  return html`<section id="schemas">
<h2>Schemas</h2>
<p class="lead">The objects used in requests and responses.</p>
${articles}
</section>`;
}

function schemaArticle(name: string, schema: JsonSchema): Html {
  const { description, properties } = schema;
  return html`<article id="${schemaAnchor(name)}">
<h3><a class="anchor" href="#${schemaAnchor(name)}">${name}</a></h3>
${description === undefined ? undefined : paragraphs(description)}
${properties === undefined ? html`<p>${typeText(schema)}</p>` : fieldTable(schema)}
</article>`;
}
