/** Empties a deployment through its API, so that the next test finds nothing of the last one. */
import { STANDARD_EXCHANGES } from '../../lib/core/exchanges/exchange.ts';
import type { Api } from './api.ts';

type Call = Api['call'];
type Item = { readonly [field: string]: string };

/**
 * Groups, push targets and delayed messages go with their owners. Policies come last, because deleting one updates
 * each resource that is left.
 */
const KINDS = [
  'schedules',
  'exchanges',
  'queues',
  'super-streams',
  'streams',
  'policies',
  'operator-policies',
];
/** These cannot be deleted, so they only lose their bindings. */
const PERMANENT = [...STANDARD_EXCHANGES.keys()].map((name) => `/v1/exchanges/${name}`);
const BINDING_FIELDS = ['destination_type', 'destination', 'properties_key'];

export async function removeAll(call: Call): Promise<void> {
  for (const kind of KINDS) await removeEach(call, `/v1/${kind}`, ['name']);
}

/** The values of an item's `fields` form its path below the list. */
async function removeEach(call: Call, list: string, fields: readonly string[]): Promise<void> {
  const pathOf = (item: Item) =>
    [list, ...fields.map((field) => encodeURIComponent(item[field] ?? ''))].join('/');
  const responses = new Map<string, string>();
  for (;;) {
    const paths = (await firstPage(call, list)).map(pathOf);
    const deletable = paths.filter((path) => !PERMANENT.includes(path));
    if (deletable.length === 0) {
      for (const path of paths) await removeEach(call, `${path}/bindings`, BINDING_FIELDS);
      return;
    }
    for (const path of deletable) {
      if (responses.has(path)) throw new Error(`${path} is not deleted: ${responses.get(path)}`);
      const { status, text } = await call(`DELETE ${path}`);
      if (status >= 300 && status !== 404) throw new Error(`${path} is not deleted: ${text}`);
      responses.set(path, `${status} ${text}`);
    }
  }
}

async function firstPage(call: Call, list: string): Promise<readonly Item[]> {
  const answer = await call(`GET ${list}?limit=1000`);
  const { items }: { items?: readonly Item[] } = answer.json();
  if (items === undefined) throw new Error(`${list} is no list: ${answer.text}`);
  return items;
}
