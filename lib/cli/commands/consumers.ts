/** `varve consumers`: stored offsets. */
import type { Command } from 'commander';
import { optional } from '../../reports/loading.ts';
import { seekOffset } from '../../reports/seek-offset.ts';
import { commandGroup, deleteCommand, position, withYes } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { listCommand, printPage } from '../shared/paging.ts';

export function addConsumers(program: Command, context: Context): void {
  const consumers = commandGroup(program, 'consumers', [
    'list orders',
    'seek orders audit first',
    'seek orders audit 1h',
  ])
    .alias('consumer')
    .description('manage stored offsets');
  const consumer = (stream: string, name: string) => context.client.consumer({ stream, name });

  listCommand(consumers)
    .argument('<stream>')
    .description('list consumers and their lag')
    .action((stream, { all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          load: (range) => context.client.stream(stream).consumers({ ...selection, ...range }),
          print: 'name next lag=lag.messages updated=updated_at',
        },
      ),
    );
  consumers
    .command('info <stream> <consumer>')
    .description('show the offset and lag')
    .action(async (stream, name) => context.print(await consumer(stream, name).describe()));
  withYes(consumers.command('seek <stream> <consumer> <position>'))
    .alias('set')
    .description('store the next offset to read')
    .action(async (...[stream, name, text, { yes }]) => {
      const next = await seekOffset(context.client.stream(stream), position(text));
      await context.confirm(`Move consumer ${name} to offset ${next}?`, yes);
      const previous = (await optional(consumer(stream, name).get())) ?? null;
      await context.print({ next: await consumer(stream, name).set(next), previous });
    });
  deleteCommand(consumers)
    .arguments('<stream> <consumer>')
    .description('delete a stored offset')
    .action(async (stream, name, options) => {
      await consumer(stream, name).delete(options);
      await context.print({ deleted: name });
    });
}
