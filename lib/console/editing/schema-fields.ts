/** Converts a JSON Schema of the API to form fields, and their values to texts and back. The service validates them. */
import { asFields } from '../../wire/fields.ts';
import { parseJson } from '../shared/format.ts';

interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly string[];
  readonly const?: unknown;
  readonly 'x-default'?: unknown;
  readonly description?: string;
  readonly minLength?: number;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: unknown;
  readonly required?: readonly string[];
}

export interface Field {
  /** Nested fields are joined by dots, as in the API's errors. */
  readonly name: string;
  readonly description: string;
  readonly types: readonly string[];
  readonly choices: readonly string[] | undefined;
  readonly fallback: string;
  readonly isRequired: boolean;
}

export type Texts = Readonly<Record<string, string>>;

/** An empty input means "not set". */
const EMPTY_TEXT = '""';

function variants(schema: Schema): Schema[] {
  const each =
    schema.anyOf?.flatMap(variants) ??
    [schema.type ?? 'string'].flat().map((type) => ({ ...schema, type }));
  return each.filter(({ type }) => type !== 'null');
}

function choicesOf(forms: readonly Schema[]): string[] | undefined {
  const each = forms.map((form) => (form.type === 'boolean' ? ['true', 'false'] : form.enum));
  return each.every((one) => one !== undefined) ? each.flat() : undefined;
}

/** The part of the OpenAPI document that describes request bodies. */
interface ApiDocument {
  readonly paths: Record<
    string,
    Record<string, { requestBody: { content: Record<string, { schema: Schema }> } }>
  >;
  readonly components: { readonly schemas: Record<string, Schema> };
}

/** `operation` is a method and a path of the API, such as `put streams/{stream}`. */
export function operationFields(document: object, operation: string): Field[] {
  const { paths, components } = document as ApiDocument;
  const [method = '', path] = operation.split(' ');
  const body = paths[`/v1/${path}`]?.[method]?.requestBody.content['application/json']?.schema;
  const schema = body?.$ref ? components.schemas[body.$ref.replace(/.*\//, '')] : body;
  if (schema === undefined) throw new Error(`the service does not describe ${operation}`);
  return fieldsOf(schema);
}

export function fieldsOf({ properties = {}, required = [] }: Schema, prefix = ''): Field[] {
  return Object.entries(properties).flatMap(([key, schema]) => {
    const forms = variants(schema);
    const [first = {}] = forms;
    if (first.const !== undefined) return [];
    if (forms.length === 1 && first.properties && first.additionalProperties === false)
      return fieldsOf(first, `${prefix}${key}.`);
    const types = forms.map(({ type }) => `${type}`);
    const notes = [
      schema.description?.replace(/ Replaced whole.*/, ''),
      first.minLength === 0 && `Type ${EMPTY_TEXT} for an empty string.`,
      first.type === 'array' && 'Separate values with commas.',
      first.type === 'object' && 'A JSON object.',
    ];
    const fallback = schema['x-default'];
    return {
      name: prefix + key,
      description: notes.filter(Boolean).join(' '),
      types,
      choices: choicesOf(forms),
      fallback: fallback === '' ? '' : textOf(fallback),
      isRequired: prefix === '' && required.includes(key),
    };
  });
}

function textOf(value: unknown): string {
  if (value === undefined || value === null) return '';
  // An input drops line breaks, so the field would look edited.
  if (typeof value !== 'object') return String(value).replace(/[\r\n]/g, '') || EMPTY_TEXT;
  if (Object.keys(value).length === 0) return '';
  const isPlain = (item: unknown) => typeof item === 'string' && /^[^\s,[{][^\s,]*$/.test(item);
  return Array.isArray(value) && value.every(isPlain) ? value.join(', ') : JSON.stringify(value);
}

export function textsOf(fields: readonly Field[], settings: object): Texts {
  const at = (name: string) =>
    name.split('.').reduce<unknown>((value, key) => asFields(value)[key], settings);
  return Object.fromEntries(fields.map(({ name }) => [name, textOf(at(name))]));
}

/** Undefined for an empty input. */
export function parsed({ name, types }: Field, input: string): unknown {
  const text = input.trim();
  if (text === '') return undefined;
  const allows = (...names: string[]) => names.some((one) => types.includes(one));
  if (allows('boolean')) return text === 'true';
  if (allows('integer', 'number') && /^-?\d{1,15}(?:\.\d+)?$/.test(text)) return Number(text);
  if (allows('object', 'array') && /^[[{]/.test(text)) {
    try {
      return parseJson('This', text);
    } catch (error) {
      throw Object.assign(asFields(error), { details: { field: name } });
    }
  }
  if (types[0] === 'array') return text.split(',').map((item) => item.trim());
  return text === EMPTY_TEXT ? '' : text;
}
