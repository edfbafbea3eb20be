/** Renders tables of parameters, fields and errors. */

import type {
  DescribedOperation,
  HeaderObject,
  JsonSchema,
  Parameter,
} from '../openapi/api-document.ts';
import { defaultOf } from '../openapi/body-schema.ts';
import { type Html, html, inline } from './html.ts';
import { typeText } from './schema-text.ts';

interface Row {
  readonly name: string;
  readonly required: boolean;
  readonly description: string;
  readonly schema: JsonSchema;
}

export function parameterTable(parameters: readonly Parameter[]): Html {
  return table(parameters);
}

/** Response tables mark optional entries instead of required ones. */
export function headerTable(headers: readonly (readonly [string, HeaderObject])[]): Html {
  return table(
    headers.map(([name, header]) => ({ name, ...header })),
    'optional',
  );
}

export function responseTable(schema: JsonSchema): Html {
  return table(fieldRows(schema, ''), 'optional');
}

/** Nested fields appear as `outer.inner`. */
export function fieldTable(schema: JsonSchema): Html {
  return table(fieldRows(schema, ''));
}

function fieldRows({ properties = {}, required = [] }: JsonSchema, prefix: string): Row[] {
  return Object.entries(properties).flatMap(([name, property]) => {
    if (typeof property !== 'object') return [];
    const { description = '' } = property;
    const path = `${prefix}${name}`;
    const row = { name: path, required: required.includes(name), description, schema: property };
    return [row, ...fieldRows(property, `${path}.`)];
  });
}

function table(rows: readonly Row[], marked: 'required' | 'optional' = 'required'): Html {
  const isMarked = ({ required }: Row) => required === (marked === 'required');
  const written = rows.map((one) => row(one, isMarked(one) ? marked : undefined));
  return html`<table class="members"><tbody>${written}</tbody></table>`;
}

function row({ name, description, schema }: Row, mark: string | undefined): Html {
  const shown = mark === undefined ? undefined : html` <span class="mark">${mark}</span>`;
  return html`<tr><th scope="row"><code>${name}</code>${shown}</th><td class="type">${typeText(schema)}</td><td>${inline(description)}${defaultText(schema)}</td></tr>`;
}

function defaultText(schema: JsonSchema): Html | undefined {
  const value = defaultOf(schema);
  if (value === undefined) return undefined;
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return html` <span class="default">Default: <code>${text}</code>.</span>`;
}

type Response = DescribedOperation['responses'][string];

/** Omits successes and the errors common to all operations. */
export function errorTable(responses: readonly (readonly [string, Response])[]): Html {
  const rows = responses.flatMap(([status, response]) => {
    if ('$ref' in response || response['x-errors'] === undefined) return [];
    return Object.entries(response['x-errors']).map(([code, title], index) =>
      errorRow(index === 0 ? status : undefined, code, title),
    );
  });
  return html`<table class="errors"><tbody>${rows}</tbody></table>`;
}

function errorRow(status: string | undefined, code: string, title: string): Html {
  const group = status === undefined ? html` class="more"` : undefined;
  return html`<tr${group}><td class="status">${status}</td><th scope="row"><code>${code}</code></th><td>${title}</td></tr>`;
}
