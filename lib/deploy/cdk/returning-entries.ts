/** Brings back a resource that was deleted through the API if a changed entry needs it, and what went with it (SPEC CDK3). */
import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { STANDARD_EXCHANGES } from '../../core/exchanges/exchange.ts';
import { settingName } from '../../core/policies/policy.ts';
import {
  type Changes,
  entriesOf,
  type Fields,
  partitionsIn,
  type Sections,
} from './definitions.ts';

/** A resource's name with its namespace, which streams and queues share. */
type ResourceKey = `${'stream' | 'super_stream' | 'exchange'} ${string}`;

export function withReturningEntries(
  changes: Changes,
  declared: Sections,
  stage: Sections,
): Changes {
  const existing = new Set(keysIn(stage));
  for (const name of STANDARD_EXCHANGES.keys()) existing.add(`exchange ${name}`);
  // A super stream also declares the exchange of its name, unless an entry does.
  const declaredKeys = new Set(keysIn(declared));
  const provided = (section: string, entry: Fields): ResourceKey[] => {
    const implied = section === 'super_streams' ? keyOf('exchange', entry['name']) : [];
    return [...keysOf(section, entry), ...implied.filter((key) => !declaredKeys.has(key))];
  };
  let completed = changes;
  for (;;) {
    const applied = entriesOf(completed);
    const needed = new Set(Object.values(applied).flat().flatMap(referencesOf)).difference(
      existing,
    );
    const created = new Set(keysIn(applied, provided)).difference(existing);
    const isReturning = (section: string, entry: Fields): boolean => {
      const owners = ownersOf(section, entry);
      if (owners.length === 0) return provided(section, entry).some((key) => needed.has(key));
      const isPossible = owners.every((key) => created.has(key) || existing.has(key));
      return isPossible && owners.some((key) => created.has(key));
    };
    const next = withDeclared(completed, declared, isReturning);
    if (Object.values(next).flat(2).length === Object.values(applied).flat().length) return next;
    completed = next;
  }
}

function withDeclared(
  changes: Changes,
  declared: Sections,
  isAdded: (section: string, entry: Fields) => boolean,
): Changes {
  const sections = Object.entries(declared).map(([section, entries]) => [
    section,
    entries.map((entry, at) => {
      const changed = changes[section]?.[at] ?? [];
      return changed.length === 0 && isAdded(section, entry) ? [entry] : changed;
    }),
  ]);
  return Object.fromEntries(sections);
}

function keysIn(sections: Sections, keysOfEntry: typeof keysOf = keysOf): ResourceKey[] {
  return Object.entries(sections).flatMap(([section, entries]) =>
    entries.flatMap((entry) => keysOfEntry(section, entry)),
  );
}

/** The resources that an entry declares. */
function keysOf(section: string, entry: Fields): ResourceKey[] {
  const { name } = entry;
  if (section === 'streams' || section === 'queues') return keyOf('stream', name);
  if (section === 'exchanges') return keyOf('exchange', name);
  if (section !== 'super_streams') return [];
  const partitions = partitionsIn(entry).flatMap((partition) => keyOf('stream', partition));
  return [...keyOf('super_stream', name), ...partitions];
}

/** The resources whose deletion also deletes the entry. */
function ownersOf(section: string, entry: Fields): ResourceKey[] {
  return section === 'groups' || section === 'bindings' ? endsOf(entry) : [];
}

function endsOf(entry: Fields): ResourceKey[] {
  return [
    ...keyOf('stream', entry['stream'] ?? entry['queue']),
    ...keyOf('super_stream', entry['super_stream']),
    ...keyOf('exchange', entry['exchange'] ?? entry['source']),
    ...keyOf(
      entry['destination_type'] === 'exchange' ? 'exchange' : 'stream',
      entry['destination'],
    ),
  ];
}

/** Includes the settings that name a resource, also in a policy. */
function referencesOf(entry: Fields): ResourceKey[] {
  const settings = new Map(
    Object.entries(entry['definition'] ?? entry).map(([key, value]) => [settingName(key), value]),
  );
  const exchange = settings.get('dead_letter_exchange');
  const deadLetters =
    typeof exchange === 'string' && isDefaultExchange(exchange)
      ? keyOf('stream', settings.get('dead_letter_routing_key'))
      : keyOf('exchange', exchange);
  return [
    ...endsOf(entry),
    ...deadLetters,
    ...keyOf('exchange', settings.get('alternate_exchange')),
  ];
}

function keyOf(namespace: 'stream' | 'super_stream' | 'exchange', name: unknown): ResourceKey[] {
  return typeof name === 'string' ? [`${namespace} ${name}`] : [];
}
