/** A stream's countdown, as JSON in attribute d. It is beside the settings, and swept with them. */
import type { Countdown } from '../../../core/log/expiry.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { decodeCountdown } from '../../format/stored-countdown.ts';
import { textIn, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { countdownKey } from '../shared/table-key.ts';

export async function loadCountdown(table: Table, id: StreamId): Promise<Countdown | undefined> {
  const item = await table.get(countdownKey(id));
  return item && decodeCountdown(textIn(item, 'd'));
}

/** A late copy is either still true or outdated, and an outdated countdown starts again. */
export async function saveCountdown(
  table: Table,
  id: StreamId,
  countdown: Countdown,
): Promise<void> {
  const { k, s } = countdownKey(id);
  const item = { k: textValue(k), s: textValue(s), d: textValue(JSON.stringify(countdown)) };
  await table.put({ item }, 'hint');
}
