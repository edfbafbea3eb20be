/** The subset of OpenAPI 3.1 that the service generates and renders. */

import type * as z from 'zod';
import type { Permission } from '../../../core/access/permission.ts';

export type JsonSchema = z.core.JSONSchema.BaseSchema;

interface Reference {
  readonly $ref: string;
}

export interface ApiDocument {
  readonly openapi: '3.1.0';
  readonly info: { readonly title: string; readonly version: string; readonly description: string };
  readonly servers: readonly { readonly url: string }[];
  readonly security: readonly Readonly<Record<string, readonly []>>[];
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: { readonly [path: string]: { readonly [method: string]: DescribedOperation } };
  readonly components: {
    readonly securitySchemes: Readonly<Record<string, Readonly<Record<string, string>>>>;
    readonly parameters: { readonly [name: string]: Parameter };
    readonly headers: { readonly [name: string]: HeaderObject };
    readonly responses: { readonly [name: string]: ResponseObject };
    readonly schemas: { readonly [name: string]: JsonSchema };
  };
}

export interface DescribedOperation {
  readonly operationId: string;
  readonly 'x-permission': Permission;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description: string;
  readonly parameters: readonly (Parameter | Reference)[];
  readonly requestBody?: RequestBodyObject;
  readonly responses: { readonly [status: string]: ResponseObject | Reference };
  readonly 'x-codeSamples': readonly [CodeSample];
}

export interface CodeSample {
  readonly lang: 'Shell';
  readonly label: 'curl';
  readonly source: string;
}

export interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required: boolean;
  readonly description: string;
  readonly schema: JsonSchema;
  readonly example?: unknown;
}

export interface RequestBodyObject {
  readonly required: boolean;
  readonly description?: string;
  readonly content: ContentMap;
}

export interface ResponseObject {
  readonly description: string;
  readonly headers: { readonly [name: string]: Reference };
  readonly content?: ContentMap;
  /** The error codes of a problem response, with their titles. */
  readonly 'x-errors'?: { readonly [code: string]: string };
}

export interface ContentMap {
  readonly [contentType: string]: { readonly schema: JsonSchema; readonly example?: unknown };
}

export interface HeaderObject {
  readonly description: string;
  readonly required: boolean;
  readonly schema: JsonSchema;
}
