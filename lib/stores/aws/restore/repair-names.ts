/**
 * Finishes or undoes creations and deletions that were restored in part (PROTOCOL R36). A resource stays if the items
 * with its state and settings exist. Each step leaves another partial state with the same outcome.
 */

import { delayScope, isDelayScope } from '../../../core/delayed/delayed-message.ts';
import { hasDelayScope } from '../../../core/exchanges/exchange.ts';
import { type StreamId, type StreamName, streamId } from '../../../core/log/ids.ts';
import { queueGroupId } from '../../../core/queues/queue.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { decodeExchange, encodeListed } from '../exchanges/exchange-item.ts';
import { encodeTombstone } from '../maintenance/sweep-streams.ts';
import { textOf } from '../shared/attribute.ts';
import type { Item, ItemKey, Table, TransactionStep } from '../shared/table.ts';
import { listedSteps, unlistedSteps } from '../streams/create-stream.ts';
import { decodeTail } from '../streams/tail-item.ts';
import { ownerOf } from '../super-streams/partition-owner.ts';
import { noteProblem } from './repair-notes.ts';
import type { Parts, TableSurvey } from './survey-table.ts';

interface Resource extends Parts {
  readonly id: StreamId;
}

const KEPT =
  'kept it, although it was being created or deleted; delete it again if that was intended';
const REMOVED = 'removed it, because it was being created or deleted';

export async function* repairNames(
  context: AwsContext,
  { resources }: TableSurvey,
): AsyncGenerator<string> {
  for (const [id, parts] of resources) {
    // The id of a queue's group is the reverse of the queue's.
    const isOfQueue = resources.get(streamId(queueGroupId(id)))?.tail !== undefined;
    const repair = isOfQueue ? repairQueueGroup : repairResource;
    // The audit reports damaged records.
    const report = await repair(context, { ...parts, id }).catch(ignoreCorrupt);
    if (report !== undefined) yield report;
  }
}

async function repairResource(
  context: AwsContext,
  resource: Resource,
): Promise<string | undefined> {
  const { table } = context;
  const exchange = resource.exchange && (await table.get(resource.exchange));
  if (exchange) return await keepExchange(table, resource, exchange);
  const tail = resource.tail && (await table.get(resource.tail));
  if (tail) return await repairStream(context, resource, tail);
  if (!resource.group || !resource.hot) return await removeRemains(context, resource);
  return (await deleteAll(table, [resource.tombstone]))
    ? `${labelOf(resource)}: ${KEPT}`
    : undefined;
}

/** The queue creates its group again with the same id, so this must leave no tombstone. */
async function repairQueueGroup(
  { table }: AwsContext,
  { id, group, hot }: Resource,
): Promise<string | undefined> {
  if ((group && hot) || !(await deleteAll(table, [group, hot]))) return undefined;
  return `the queue with id ${queueGroupId(id)}: reset its unused state`;
}

async function keepExchange(
  table: Table,
  resource: Resource,
  item: Item,
): Promise<string | undefined> {
  const { id, tail, control, settings, listed, tombstone } = resource;
  const { entry } = decodeExchange(item);
  const scope = {
    name: delayScope(entry.exchangeId).name,
    streamId: id,
    settings: {},
    createdMs: entry.createdMs,
  };
  const scopeParts = [tail, control, settings];
  const hasScope = hasDelayScope(entry.settings);
  if (listed && !tombstone && scopeParts.every((key) => Boolean(key) === hasScope))
    return undefined;
  await table.put({ item: encodeListed(entry) }, 'repair');
  await (hasScope ? putMissing(table, unlistedSteps(scope)) : deleteAll(table, scopeParts));
  await deleteAll(table, [tombstone]);
  return `exchange ${JSON.stringify(entry.name)}: ${KEPT}`;
}

async function repairStream(
  context: AwsContext,
  resource: Resource,
  tail: Item,
): Promise<string | undefined> {
  const { table, clock } = context;
  const { id, control, settings, registered, tombstone } = resource;
  if (control && settings && registered && !tombstone) return undefined;
  const name = await streamNameOf(table, resource);
  // A stream that a publish creates has messages from the start, and no settings.
  const hasMessages = decodeTail(tail).next > 0;
  if (name === undefined && hasMessages)
    await noteProblem(
      table,
      id,
      `the new stream with id ${id} lost its name and its first messages`,
    );
  if (name === undefined || isDelayScope(name) || !(settings || hasMessages))
    return await removeRemains(context, resource);
  const superStreamId = ownerOf(tail);
  const stream = { name, streamId: id, settings: {}, createdMs: clock.nowMs() };
  await putMissing(table, listedSteps({ ...stream, ...(superStreamId && { superStreamId }) }));
  await deleteAll(table, [tombstone]);
  return `stream ${JSON.stringify(name)}: ${KEPT}`;
}

async function streamNameOf(
  table: Table,
  { tail, control, registered }: Resource,
): Promise<StreamName | undefined> {
  const item = control && (await table.get(control));
  const name = item ? textOf(item, 'm') : (registered?.s ?? tail?.k.match(/^T=(.+)$/s)?.[1]);
  return name as StreamName | undefined;
}

/** Frees the name, and leaves the rest to the sweeper. */
async function removeRemains(
  { table, clock }: AwsContext,
  resource: Resource,
): Promise<string | undefined> {
  const { id, tail, registered, listed, group, hot, tombstone } = resource;
  const nowMs = clock.nowMs();
  if (!tombstone)
    await table.put({ item: encodeTombstone(id, { deletedMs: nowMs, dueMs: nowMs }) }, 'repair');
  const wasNamed = await deleteAll(table, [tail, registered, listed, group]);
  await deleteAll(table, [hot]);
  return wasNamed || !tombstone ? `${labelOf(resource)}: ${REMOVED}` : undefined;
}

function labelOf({ id, registered, listed, group }: Resource): string {
  if (registered) return `stream ${JSON.stringify(registered.s)}`;
  if (listed) return `exchange ${JSON.stringify(listed.s)}`;
  return group ? `group ${JSON.stringify(group.s)}` : `the resource with id ${id}`;
}

async function putMissing(table: Table, steps: readonly TransactionStep[]): Promise<void> {
  for (const step of steps) if (step.kind === 'put') await table.put(step, 'repair');
}

/** Returns whether there was any key. */
async function deleteAll(table: Table, keys: readonly (ItemKey | undefined)[]): Promise<boolean> {
  for (const key of keys) if (key) await table.delete({ key }, 'repair');
  return keys.some(Boolean);
}
