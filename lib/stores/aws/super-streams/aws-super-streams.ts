/** The SuperStreams port on DynamoDB (PROTOCOL R19). */
import type { SuperStreams } from '../../../ports/super-streams.ts';
import type { AwsContext } from '../aws-context.ts';
import type { Item } from '../shared/table.ts';
import { SUPER_STREAMS } from '../shared/table-key.ts';
import { listByName } from '../shared/table-reads.ts';
import { changeRecord } from './change-record.ts';
import { createSuperStream } from './create-super-stream.ts';
import { removeSuperStream } from './remove-super-stream.ts';
import { decodeSuperStream } from './super-stream-item.ts';

export function createAwsSuperStreams(context: AwsContext): SuperStreams {
  const { table, superStreams } = context;
  const entriesOf = (items: readonly Item[]) =>
    items.flatMap((item) => {
      const { entry, state } = superStreams.seen(decodeSuperStream(item));
      return state === 'live' ? [entry] : [];
    });
  return {
    load: (name) => superStreams.live(name),
    recall: (name) => superStreams.recall(name),
    create: (entry) => createSuperStream(context, entry),
    change: (entry, change) => changeRecord(context, entry, change),
    remove: (name) => removeSuperStream(context, name),
    list: (query) => listByName(table, { k: SUPER_STREAMS, entriesOf }, query),
    reserving: (stream) => superStreams.reserving(stream),
  };
}
