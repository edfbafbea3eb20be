/** Changes the settings in a super stream's record (PROTOCOL R19). */
import { applyChange } from '../../../core/log/settings.ts';
import type { RetentionChange } from '../../../core/super-streams/retention-change.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import { writeUnderGeneration } from '../shared/generations.ts';
import { decodeSuperStream, encodeSuperStream, inState } from './super-stream-item.ts';

const ATTEMPTS_MAX = 8;

export async function changeRecord(
  context: AwsContext,
  target: SuperStreamEntry,
  change: RetentionChange,
): Promise<boolean> {
  const { key, condition, values } = inState(target, 'live');
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const item = await context.table.get(key);
    if (item === undefined) return false;
    const { entry, state } = decodeSuperStream(item);
    if (state !== 'live' || entry.superStreamId !== target.superStreamId) return false;
    const result = await writeUnderGeneration(context, key, {
      kind: 'put',
      item: encodeSuperStream({ ...entry, settings: applyChange(entry.settings, change) }, state),
      condition: `${condition} AND #d = :read`,
      values: { ...values, ':read': textValue(textOf(item, 'd')) },
    });
    if (result.kind === 'done') return true;
  }
  throw unavailableError('the super stream is being changed concurrently; retry the request');
}
