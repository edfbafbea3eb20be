/**
 * Dead-letters the messages that a full `reject-publish-dlx` queue refused (SPEC Q5). They were never stored in it and
 * their publisher is told so, which is why the copies need no outbox.
 */

import type { LossReason } from '../../core/dead-letters/outbox.ts';
import type { StreamDestination } from '../../core/exchanges/route.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { loadGroup, queueReference } from '../groups/load-group.ts';
import { enforceQueue } from '../queues/enforce-queue.ts';
import { DeadLetterRouter, deadLetterOf } from './dead-letter.ts';
import { reportLosses } from './forward-dead.ts';
import { sendCopy, toEachDestination, unnamedAppend } from './send-copies.ts';

interface Letter {
  readonly record: WireRecord;
  readonly jsonChecked: boolean;
}

export async function forwardRejected(
  components: Components,
  name: StreamName,
  rejected: readonly Letter[],
): Promise<void> {
  const source = await loadGroup(components, queueReference(name));
  const atMs = components.clock.nowMs();
  const death = { reason: 'maxlen', atMs, target: source.entry.settings.deadLetter } as const;
  const router = new DeadLetterRouter(components, source);
  const copies: { readonly destination: StreamDestination; readonly letter: Letter }[] = [];
  const missed = new Map<Letter, LossReason>();
  for (const { record, jsonChecked } of rejected) {
    const found = await router.route(record, death);
    const letter = {
      record: deadLetterOf(source, record, { ...death, dialect: components.dialect }),
      jsonChecked,
    };
    missed.set(letter, typeof found === 'string' ? found : death.reason);
    if (typeof found !== 'string')
      copies.push(...found.map((one) => ({ destination: one, letter })));
  }
  const reached = new Set<StreamName>();
  const byDestination = [...Map.groupBy(copies, ({ destination }) => destination.id)];
  await toEachDestination(byDestination, rejected, async ([id, own]) => {
    const letters = own.map(({ letter }) => letter);
    const append = unnamedAppend({ id, name: own[0]?.destination.name ?? name }, letters, atMs);
    const count = await sendCopy(components, append, reached);
    for (const letter of letters.slice(0, count === 'gone' ? 0 : count)) missed.delete(letter);
  });
  components.metrics.deadLetters.add(rejected.length - missed.size);
  reportLosses(components, source.reference, [...missed.values()]);
  for (const queue of reached) await enforceQueue(components, queue);
}
