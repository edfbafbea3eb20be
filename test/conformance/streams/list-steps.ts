import type { Api } from '../../support/api.ts';

export interface Page {
  readonly items: readonly { readonly name: string }[];
  readonly has_more: boolean;
}

export async function list(api: Api, query = ''): Promise<Page> {
  return JSON.parse((await api.call(`GET /v1/streams${query}`)).text);
}

export const create = (api: Api, name: string) =>
  api.call(`PUT /v1/streams/${encodeURIComponent(name)}`);
