/** The streams as they will be once a definitions document is applied (SPEC POL7). */
import type { StreamSettings } from '../log/settings.ts';
import { partitionName } from '../super-streams/super-stream.ts';
import type { Definitions } from './definitions.ts';
import { matchedSettings, type NamedStream } from './matched-settings.ts';
import { compilePolicies, isPolicy, type Policy } from './policy.ts';

/** Its settings include the policy that will match it. */
export interface PlannedStream extends NamedStream {
  /** Set if the document declares it. A super stream stands for its first partition. */
  readonly entry?: { readonly path: string; readonly name: string };
  /** Set if it exists. */
  readonly before?: StreamSettings | undefined;
}

export interface ExistingStreams {
  /** Including queues. */
  readonly streams: readonly NamedStream[];
  readonly policies: readonly Policy[];
}

export function plannedPolicies(
  definitions: Definitions,
  existing: Pick<ExistingStreams, 'policies'>,
): readonly Policy[] {
  const kept = existing.policies.filter((one) => !definitions.policies.some(isPolicy(one)));
  return [...kept, ...definitions.policies];
}

/** Leaves out queues. Yields after each stream that it matches. */
export function* planStreams(
  definitions: Definitions,
  existing: ExistingStreams,
): Generator<void, PlannedStream[]> {
  const planned = new Map<string, PlannedStream>();
  for (const stream of existing.streams)
    if (!stream.settings.queue) planned.set(stream.name, { ...stream, before: stream.settings });
  const declared: PlannedStream[] = [
    ...definitions.streams.map((entry) => ({ name: entry.name, settings: entry.settings, entry })),
    ...definitions.superStreams.map((entry) => ({
      name: partitionName(entry.name, 0),
      settings: entry.settings.settings,
      superStream: entry.name,
      entry,
    })),
  ];
  for (const stream of declared)
    planned.set(stream.name, { ...planned.get(stream.name), ...stream });
  const match = yield* compilePolicies(plannedPolicies(definitions, existing));
  const streams: PlannedStream[] = [];
  for (const stream of planned.values()) {
    const mayChange = stream.entry !== undefined || definitions.policies.length > 0;
    streams.push(mayChange ? { ...stream, settings: matchedSettings(match, stream) } : stream);
    if (mayChange) yield;
  }
  return streams;
}
