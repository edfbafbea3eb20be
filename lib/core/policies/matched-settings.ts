/** Gives a stream or queue the values of the policies that match it (SPEC POL6). */
import { isHiddenStream } from '../log/ids.ts';
import type { StreamSettings } from '../log/settings.ts';
import { streamSettingsOf } from '../queues/queue-settings.ts';
import type { AppliedPolicy } from './applied-policy.ts';
import { type PolicyMatcher, queueKind } from './policy.ts';

/** A stream, a partition or a queue. */
export interface NamedStream {
  readonly name: string;
  readonly settings: StreamSettings;
  /** Set for a partition. */
  readonly superStream?: string;
}

/** Returns the same object if the stream or queue already has the right policy. */
export function matchedSettings(
  match: PolicyMatcher,
  { name, settings, superStream }: NamedStream,
): StreamSettings {
  if (isHiddenStream(name)) return settings;
  const { queue } = settings;
  const matched = match(queue ? queueKind(queue.declared) : 'streams', name) ?? {};
  const { delete_after: _, ...forPartitions } = matched;
  const policy = superStream === undefined ? matched : forPartitions;
  if (isSamePolicy(policy, (queue ?? settings).policy)) return settings;
  return queue ? streamSettingsOf({ ...queue, policy }) : { ...settings, policy };
}

export function isSamePolicy(a: AppliedPolicy = {}, b: AppliedPolicy = {}): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
