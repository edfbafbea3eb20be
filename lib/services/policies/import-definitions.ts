/**
 * Compares definitions with the existing resources, and applies the difference only if all of it is possible. An import
 * never deletes, and repeating an interrupted one completes it (SPEC POL7, POL8).
 */

import { ANYONE } from '../../core/access/permission.ts';
import { bindingError, bindingName } from '../../core/exchanges/binding.ts';
import type { ExchangeName, ExchangeSettings } from '../../core/exchanges/exchange.ts';
import { exchangeDifference, exchangeFields } from '../../core/exchanges/parse-exchange.ts';
import { compareFields, type Fields, type SettingDifference } from '../../core/log/field-table.ts';
import { firstDifference, SETTING_NAMES, STREAM_FIELDS } from '../../core/log/settings.ts';
import type { Unsupported } from '../../core/policies/broker-definitions.ts';
import type {
  BindingDefinition,
  Definitions,
  Section,
} from '../../core/policies/parse-definitions.ts';
import type { Policy } from '../../core/policies/policy.ts';
import { QUEUE_FIELDS } from '../../core/queues/queue-settings.ts';
import { quote } from '../../core/quote.ts';
import { superStreamFields } from '../../core/super-streams/parse-super-stream.ts';
import {
  partitionNameError,
  superStreamDifference,
} from '../../core/super-streams/super-stream.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { ExchangeEntry } from '../../ports/exchanges.ts';
import type { SuperStreamEntry } from '../../ports/super-streams.ts';
import type { Components } from '../components.ts';
import { bindExchange, propertiesKeyOf } from '../exchanges/bindings.ts';
import { declareExchange, standardSettings } from '../exchanges/exchanges.ts';
import { changeQueue, declareQueue } from '../queues/manage-queue.ts';
import { inWaves } from '../shared/in-waves.ts';
import { afterWrite, invalid, LogError } from '../shared/log-error.ts';
import { changeStream } from '../streams/change-stream.ts';
import { declareStream, scalarOf } from '../streams/declare-stream.ts';
import { declareSuperStream } from '../super-streams/super-streams.ts';
import { changePolicies, isPolicy, withPolicies } from './change-policies.ts';
import { declaredFields, listAll, loadInventory, policyFields } from './export-definitions.ts';

export interface DefinitionChange {
  readonly section: Section;
  readonly name: string;
  readonly action: 'create' | 'update';
  readonly before: Fields | null;
  readonly after: Fields;
}

export interface ImportOptions {
  readonly dryRun: boolean;
}

/** An import applies to every name (SPEC A4). */
const principal = ANYONE;

type Step = () => Promise<unknown>;

export async function importDefinitions(
  components: Components,
  definitions: Definitions,
  { dryRun }: ImportOptions,
): Promise<{
  readonly changes: readonly DefinitionChange[];
  readonly unsupported: readonly Unsupported[];
}> {
  const plan = new ImportPlan(components, await loadInventory(components));
  const phases = [
    plan.policies(definitions.policies),
    definitions.exchanges.flatMap((entry) => plan.exchange(entry)),
    [
      ...definitions.streams.flatMap((entry) => plan.stream(entry)),
      ...definitions.queues.flatMap((entry) => plan.queue(entry)),
      ...definitions.superStreams.flatMap((entry) => plan.superStream(entry)),
    ],
  ];
  // RabbitMQ's export omits internal exchanges but keeps their bindings.
  const { valid = [], dangling = [] } = Object.groupBy(definitions.bindings, (binding) =>
    definitions.isFromBroker && plan.lacksExchange(binding) ? 'dangling' : 'valid',
  );
  phases.push([
    ...(await inWaves([...Map.groupBy(valid, ({ source }) => source)], ([source, bindings]) =>
      plan.bindings(source, bindings),
    )),
  ]);
  for (const steps of dryRun ? [] : phases)
    await inWaves(steps, (step) => step()).catch(partlyApplied);
  const reason = 'one of its exchanges is missing from the export; declare it and import again';
  return {
    changes: plan.changes,
    unsupported: [...definitions.unsupported, ...dangling.map(({ path }) => ({ path, reason }))],
  };
}

function partlyApplied(cause: unknown): never {
  if (!(cause instanceof LogError)) return afterWrite(cause);
  throw new LogError(`the import was interrupted: ${cause.message}`, {
    code: cause.code,
    details: cause.details,
    hint: cause.hint,
    sideEffects: 'possible',
    cause,
  });
}

class ImportPlan {
  readonly changes: DefinitionChange[] = [];
  readonly #components: Components;
  readonly #policies: readonly Policy[];
  readonly #streams: ReadonlyMap<string, StreamEntry>;
  readonly #superStreams: ReadonlyMap<string, SuperStreamEntry>;
  readonly #exchanges: ReadonlyMap<string, ExchangeEntry>;
  /** The streams, queues and exchanges as they will be after the import. */
  readonly #kinds: Map<string, 'stream' | 'queue'>;
  readonly #exchangeSettings: Map<string, ExchangeSettings>;

  constructor(
    components: Components,
    { streams, superStreams, exchanges, policies }: Awaited<ReturnType<typeof loadInventory>>,
  ) {
    this.#components = components;
    this.#policies = policies;
    this.#streams = byName(streams);
    this.#superStreams = byName(superStreams);
    this.#exchanges = byName(exchanges);
    this.#kinds = new Map(
      streams.map(({ name, settings }) => [name, settings.queue ? 'queue' : 'stream']),
    );
    this.#exchangeSettings = new Map(exchanges.map(({ name, settings }) => [name, settings]));
  }

  policies(requested: readonly Policy[]): Step[] {
    withPolicies(this.#policies, requested);
    const changed = requested.filter((policy) => {
      const before = this.#policies.find(isPolicy(policy));
      return this.#record(
        policy.kind === 'policy' ? 'policies' : 'operator_policies',
        policy.name,
        [before && policyFields(before), policyFields(policy)],
      );
    });
    return changed.length === 0
      ? []
      : [() => changePolicies(this.#components, (before) => withPolicies(before, changed))];
  }

  exchange({ path, name, settings }: Definitions['exchanges'][number]): Step[] {
    const before = this.#settingsOf(name);
    if (before) return requireSame(path, exchangeDifference(settings, before));
    this.#exchangeSettings.set(name, settings);
    this.#record('exchanges', name, [undefined, exchangeFields(settings)]);
    return [() => declareExchange(this.#components, name, { principal, settings })];
  }

  stream({ path, name, settings }: Definitions['streams'][number]): Step[] {
    this.#reserve(path, name, 'stream');
    const before = this.#streams.get(name);
    if (before?.superStream) return requireSame(path, firstDifference(settings, before.settings));
    if (
      !this.#record('streams', name, [
        before && declaredFields(STREAM_FIELDS, before.settings),
        declaredFields(STREAM_FIELDS, settings),
      ])
    )
      return [];
    const reset = SETTING_NAMES.filter((one) => settings[one] === undefined);
    return [
      () =>
        before
          ? changeStream(this.#components, name, { settings, reset })
          : declareStream(this.#components, name, settings),
    ];
  }

  queue({ path, name, settings }: Definitions['queues'][number]): Step[] {
    this.#reserve(path, name, 'queue');
    const before = this.#streams.get(name)?.settings.queue?.declared;
    if (before)
      requireSame(
        path,
        compareFields(
          { max_priority: settings.max_priority },
          { max_priority: before['max_priority'] },
        ),
      );
    if (
      !this.#record('queues', name, [
        before && declaredFields(QUEUE_FIELDS, before),
        declaredFields(QUEUE_FIELDS, settings),
      ])
    )
      return [];
    return [
      () =>
        before
          ? changeQueue(this.#components, name, { principal, change: () => settings })
          : declareQueue(this.#components, name, { principal, settings }),
    ];
  }

  superStream({ path, name, settings }: Definitions['superStreams'][number]): Step[] {
    const before = this.#superStreams.get(name);
    if (before) return requireSame(path, superStreamDifference(settings, before));
    const error = partitionNameError(name, settings.layout.partitions);
    if (error !== undefined) throw invalid(`${path}.name`, `${path}: ${error}`);
    for (let number = 0; number < settings.layout.partitions; number++) {
      const partition = `${name}-${number}`;
      if (this.#kinds.has(partition)) throw nameTaken(path, partition, this.#kinds.get(partition));
      this.#kinds.set(partition, 'stream');
    }
    this.#record('super_streams', name, [undefined, superStreamFields(settings)]);
    return [() => declareSuperStream(this.#components, name, { principal, requested: settings })];
  }

  /** One step, because concurrent binds to one exchange would conflict. */
  async bindings(source: ExchangeName, requested: readonly BindingDefinition[]): Promise<Step> {
    const entry = this.#exchanges.get(source);
    const existing = entry
      ? await listAll((query) => this.#components.exchanges.bindings(entry, query))
      : [];
    const names = new Set(existing.map(({ name }) => name));
    const missing = requested.flatMap((binding) => {
      this.#checkBinding(binding);
      const name = bindingName(binding.destination, propertiesKeyOf(binding));
      if (names.has(name)) return [];
      names.add(name);
      this.#record('bindings', `${source} -> ${binding.destination.name}`, [
        undefined,
        { routing_key: binding.routingKey, arguments: JSON.parse(binding.arguments) },
      ]);
      return { ...binding, principal };
    });
    return async () => {
      for (const binding of missing) await bindExchange(this.#components, binding);
    };
  }

  lacksExchange({ source, destination: to }: BindingDefinition): boolean {
    return !this.#settingsOf(source) || (to.kind === 'exchange' && !this.#settingsOf(to.name));
  }

  #checkBinding(binding: BindingDefinition): void {
    const { path, source, destination: to } = binding;
    const missing = (field: string, kind: string, name: string) =>
      invalid(
        `${path}.${field}`,
        `${path}: ${kind} ${quote(name)} does not exist; add it to the definitions`,
      );
    const settings = this.#settingsOf(source);
    if (settings === undefined) throw missing('source', 'exchange', source);
    if (to.kind === 'exchange' ? !this.#settingsOf(to.name) : this.#kinds.get(to.name) !== to.kind)
      throw missing('destination', to.kind, to.name);
    const error = bindingError(settings, binding);
    if (error !== undefined) throw invalid(`${path}.${error.field}`, `${path}: ${error.reason}`);
  }

  #settingsOf(name: ExchangeName): ExchangeSettings | undefined {
    return this.#exchangeSettings.get(name) ?? standardSettings(name);
  }

  #reserve(path: string, name: string, kind: 'stream' | 'queue'): void {
    const existing = this.#kinds.get(name) ?? kind;
    if (existing !== kind) throw nameTaken(path, name, existing);
    this.#kinds.set(name, kind);
  }

  /** Returns whether there is a difference. */
  #record(
    section: Section,
    name: string,
    [before, after]: readonly [Fields | undefined, Fields],
  ): boolean {
    if (before && compareFields(after, before) === undefined) return false;
    this.changes.push({
      section,
      name,
      action: before ? 'update' : 'create',
      before: before ?? null,
      after,
    });
    return true;
  }
}

function byName<Entry extends { readonly name: string }>(
  entries: readonly Entry[],
): ReadonlyMap<string, Entry> {
  return new Map(entries.map((entry) => [entry.name, entry]));
}

function nameTaken(path: string, name: string, kind: string | undefined): LogError {
  return new LogError(
    `${path}: a ${kind} already has the name ${quote(name)}; delete it first or choose another name`,
    { code: 'name_taken', details: { field: `${path}.name` } },
  );
}

function requireSame(path: string, difference: SettingDifference | undefined): [] {
  if (difference === undefined) return [];
  const [expected, actual] = [scalarOf(difference.expected), scalarOf(difference.actual)];
  throw new LogError(
    `${path}: it exists with ${difference.field} ${actual}, not ${expected}, which cannot be changed; delete it first`,
    {
      code: 'settings_mismatch',
      details: { field: `${path}.${difference.field}`, expected, actual },
    },
  );
}
