/** The warnings that a copy prints before it writes (SPEC CP7). */
import type { Stream, StreamInfo } from '../../client/connect.ts';
import type { PublisherInfo } from '../../client/resources/stream.ts';
import { quote } from '../../core/quote.ts';
import { optional } from '../../reports/loading.ts';
import { isCopyOf, latestRecord, originOf, type Selection } from './progress.ts';
import { restorePoint } from './source.ts';

const NAMED_GROUPS_MAX = 5;

/** A group with a hold keeps a model, which usually skips the offsets that it has seen. */
export async function holdWarning(source: Stream, info: StreamInfo): Promise<string | undefined> {
  if (info.groups.length === 0) return undefined;
  const groups = (await optional(Array.fromAsync(source.groups()))) ?? [];
  const names = groups
    .filter(({ settings }) => settings['on_failure'] === 'hold')
    .map(({ name }) => quote(name));
  if (names.length === 0) return undefined;
  const rest =
    names.length > NAMED_GROUPS_MAX ? ` and ${names.length - NAMED_GROUPS_MAX} more` : '';
  const subject = `${names.length === 1 ? 'a group' : 'groups'} with on_failure: hold (${names.slice(0, NAMED_GROUPS_MAX).join(', ')}${rest})`;
  return `the source has ${subject}. Copied messages get new offsets, so a model that stores offsets would ignore new events of the copy; rebuild it as a new model, with a group that starts at first`;
}

/** For a copy that has no progress yet. A start at an offset after the others, as an error advises, repeats nothing. */
export function otherCopyWarning(
  publishers: readonly PublisherInfo[],
  info: StreamInfo,
  { from }: Selection,
): string | undefined {
  const { name, stream_id: streamId } = info;
  const start = typeof from === 'number' ? from : -1;
  const overlaps = (one: PublisherInfo): boolean =>
    start <= one.publishing_id && start < (restorePoint(info, originOf(one.name)) ?? Infinity);
  const other = latestRecord(
    publishers.filter((one) => isCopyOf(one.name, streamId) && overlaps(one)),
  );
  if (other === undefined) return undefined;
  return `the destination has another copy of ${quote(name)}, which has reached offset ${other.publishing_id + 1}. This is a separate copy, so messages that both select are stored twice; to continue the other one, repeat its selection and --name`;
}
