/** `varve groups receive` and `varve queues receive`. */
import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import type { Receiver } from '../../client/resources/receiver.ts';
import { integer, milliseconds } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { messageLines } from './read.ts';

interface Options {
  readonly max: number;
  readonly wait?: number;
  readonly ack?: boolean;
}

export function withReceive(command: Command): Command {
  return command
    .description('take messages as a worker and print them; without --ack, give them back')
    .option('--max <count>', 'take at most this many', integer, 1)
    .option('--wait <duration>', 'wait this long for the first, such as 20s', milliseconds)
    .option('--ack', 'acknowledge them once they are printed');
}

export async function receive(
  context: Context,
  source: Receiver,
  { max, wait = 0, ack }: Options,
): Promise<void> {
  const member = `cli-${randomUUID()}`;
  const waitSeconds = Math.ceil(wait / 1_000);
  const claim = await source.receive({ member, max, waitSeconds, keepsOrder: true });
  if (claim) await context.write(messageLines(context, claim.messages), true);
  const isSettled = await (ack ? claim?.ack() : claim?.release());
  // A member that stayed would keep a single active worker waiting for a whole lease.
  await source.leave(member);
  if (!claim) context.warn('no messages are available');
  else if (!ack) context.warn('the messages were given back; add --ack to finish them');
  else if (!isSettled)
    throw new Error(
      'the lease ended before the messages were printed, so they will be delivered again',
    );
}
