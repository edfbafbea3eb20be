/** Definitions can refer to another application's resources, which a stage has and the server of `varve dev` lacks. */

import { quote } from '../../core/quote.ts';
import { optional } from '../../reports/loading.ts';
import { asFields } from '../../wire/fields.ts';
import type { Context } from '../shared/context.ts';

type Entry = Readonly<Record<string, unknown>>;
export type Sections = Record<string, Entry[] | undefined>;

export interface EntryPlace {
  readonly section: string;
  readonly index: number;
}

const REFERENCE =
  /^(groups|schedules|bindings)\[(\d+)\]\.(stream|queue|exchange|super_stream|source|destination|start)$/;

/**
 * Creates the resource that an import was refused for. The settings of an exchange or super stream cannot be guessed, so
 * it returns the entry to leave out instead. Throws the error if it has another cause.
 */
export async function supplyMissing(
  context: Context,
  sections: Sections,
  error: unknown,
): Promise<EntryPlace | undefined> {
  const { field: path } = asFields(asFields(error)['details']);
  const [, section = '', index, field = ''] = REFERENCE.exec(String(path)) ?? [];
  const entry = sections[section]?.[Number(index)] ?? {};
  const name = entry[field];
  if (typeof name !== 'string') throw error;
  const kind = { source: 'exchange', destination: entry['destination_type'] }[field] ?? field;
  const rivals = kind === 'exchange' ? ['exchanges'] : ['streams', 'queues', 'super_streams'];
  if (rivals.some((rival) => sections[rival]?.some((one) => one['name'] === name))) throw error;
  const { client } = context;
  // An invalid name is best explained by the import's own error.
  const requireMissing = async (resource: { describe(): Promise<object> }): Promise<void> => {
    if (await optional(resource.describe()).catch(() => true)) throw error;
  };
  if (kind === 'exchange' || kind === 'super_stream') {
    await requireMissing(kind === 'exchange' ? client.exchange(name) : client.superStream(name));
    context.warn(
      `warning: an entry of ${section} is left out, because its ${kind} ${quote(name)} does not exist here; to use it, create that and save the definitions again`,
    );
    return { section, index: Number(index) };
  }
  const { resource, label } = creatable(context, entry, { kind, name }) ?? {};
  if (resource === undefined) throw error;
  await requireMissing(resource);
  await resource.declare().catch(() => Promise.reject(error));
  await context.print({ created: label }, `created ${label}`);
  return undefined;
}

function creatable(
  { client }: Context,
  { stream, super_stream }: Entry,
  { kind, name }: { readonly kind: unknown; readonly name: string },
) {
  if (kind === 'stream' || kind === 'queue')
    return { resource: client[kind](name), label: `${kind} ${name}` };
  const group = kind === 'start' && /^group:(.+)$/s.exec(name)?.[1];
  if (!group) return undefined;
  const source = stream ? { stream: String(stream) } : { superStream: String(super_stream) };
  return { resource: client.group({ ...source, name: group }), label: `group ${group}` };
}
