/** A definitions document, before and after parsing (SPEC POL7, POL9). */

import type { Dialect } from '../amqp/dialect.ts';
import type { BindingArguments, DestinationName } from '../exchanges/binding.ts';
import type { ExchangeName, ExchangeSettings } from '../exchanges/exchange.ts';
import type { StreamName } from '../log/ids.ts';
import type { StreamSettings } from '../log/settings.ts';
import type { QueueSettings } from '../queues/queue-settings.ts';
import type { ScheduleDeclaration } from '../schedules/schedule.ts';
import type { SuperStreamDeclaration, SuperStreamName } from '../super-streams/super-stream.ts';
import type { Fields } from '../values/field-table.ts';
import type { GroupDefinition } from './group-definition.ts';
import type { Policy } from './policy.ts';
import type { TargetDefinition } from './target-definition.ts';

interface Entry<Name, Settings> {
  readonly path: string;
  readonly name: Name;
  readonly settings: Settings;
}

export interface BindingDefinition {
  readonly path: string;
  readonly source: ExchangeName;
  readonly destination: DestinationName;
  readonly routingKey: string;
  readonly arguments: BindingArguments;
}

export interface ExportedSuperStream extends Entry<SuperStreamName, SuperStreamDeclaration> {
  /** From its exchange to each partition, in order. */
  readonly bindings: readonly BindingDefinition[];
}

export interface Definitions {
  readonly streams: Entry<StreamName, StreamSettings>[];
  readonly superStreams: Entry<SuperStreamName, SuperStreamDeclaration>[];
  readonly queues: (Entry<StreamName, QueueSettings> & Partial<QueueExtras>)[];
  readonly groups: GroupDefinition[];
  readonly exchanges: Entry<ExchangeName, ExchangeSettings>[];
  readonly bindings: BindingDefinition[];
  readonly targets: TargetDefinition[];
  readonly schedules: Entry<string, ScheduleDeclaration>[];
  readonly policies: Policy[];
  readonly unsupported: Unsupported[];
  /** Set for a broker's export. */
  readonly broker?: Broker;
  /** Their parts are still among the exchanges, streams and bindings, because the store decides how they are imported. */
  readonly exportedSuperStreams?: readonly ExportedSuperStream[];
}

/** Groups and bindings come after the resources that they name. */
export const SECTIONS = [
  'streams',
  'super_streams',
  'queues',
  'groups',
  'exchanges',
  'bindings',
  'policies',
  'operator_policies',
  'schedules',
] as const;
export type Section = (typeof SECTIONS)[number];

export interface DefinitionsDocument {
  readonly keys: readonly string[];
  /** Whether any entry, or any entry of that section, has the field. Parses nothing. */
  hasField(name: string, section?: Section): boolean;
  /** The value of a key, if it is a short string. */
  text(key: string): string | undefined;
  /** Parses the entries on demand. Empty for a missing section, and undefined if it is not an array. A group's `filter` is its source text, and a schedule's `message` is encoded. */
  list(key: string): Iterable<unknown> | undefined;
}

export interface RawEntry {
  readonly path: string;
  readonly fields: Fields;
  readonly extras?: QueueExtras;
}

export interface BrokerEntry extends RawEntry {
  /** Absent if Varve has no such section. */
  readonly section?: Section;
}

export interface Unsupported {
  readonly path: string;
  readonly reason: string;
}

export type Skip = (field: string, reason: string) => void;

export interface Broker {
  readonly name: Dialect;
  /** Absent if the export does not name its version. */
  readonly major?: number;
}

/** The settings that a declaration over AMQP would add to a new queue. */
export interface QueueExtras {
  readonly implied: Fields;
  readonly gateway: Fields;
  /** The queue turns off the broker's default delivery limit. */
  readonly isUnlimited: boolean;
}
