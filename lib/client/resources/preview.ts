/** Asks what a change of settings would remove (SPEC T33). */
import { badAnswer } from '../shared/client-error.ts';
import type { Warning } from '../shared/options.ts';
import type { Resource } from './resource.ts';

export interface Removal {
  readonly kind: 'stream' | 'super_stream' | 'queue';
  readonly name: string;
  /** The settings that tighten, including those of its groups. */
  readonly settings: readonly string[];
  /** An estimate. */
  readonly messages: number;
  /** Those of the messages that stay for now, such as until a group has finished them. */
  readonly held: number;
  /** Set if the whole resource can be deleted after this long without use. */
  readonly deleted_after?: string;
  /** The groups whose `inactive_after` is lowered, with the new value. */
  readonly idle_groups?: readonly { readonly name: string; readonly inactive_after: string }[];
  /** The messages that go at once become dead letters. */
  readonly dead_lettered?: boolean;
}

export interface Removals {
  /** The largest loss comes first. */
  readonly resources: readonly Removal[];
  /** These lose no message at once, but their tighter limits can remove messages later. */
  readonly later: readonly Pick<Removal, 'kind' | 'name' | 'settings'>[];
  /** False if more messages may go, because a resource was not counted in full, such as one that the caller may not read. */
  readonly complete: boolean;
}

/** What a new group would send to its target again. */
export interface Repeat {
  readonly kind: 'stream' | 'super_stream';
  readonly name: string;
  readonly group: string;
  /** The group that has the same target and filter. */
  readonly delivered_by: string;
  /** An upper bound. */
  readonly messages: number;
  /** The other group keeps its target, which then gets each new message twice. */
  readonly doubles: boolean;
}

export interface Preview {
  readonly removals: Removals;
  readonly warnings?: readonly Warning[];
}

export async function previewChange(resource: Resource, body: object): Promise<Preview> {
  return checkedPreview(await resource.at('preview').call<Preview>('POST', { body }));
}

/** A missing list must never pass for a change that removes nothing (SPEC T53). */
export function checkedPreview<Result extends { readonly removals?: Removals }>(
  result: Result,
): Result {
  const { removals } = result;
  if (Array.isArray(removals?.resources) && Array.isArray(removals.later)) return result;
  throw badAnswer('the preview lacks removals.resources or removals.later');
}
