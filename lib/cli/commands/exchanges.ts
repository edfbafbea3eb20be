/** `varve exchanges`: exchanges and their bindings. */

import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import type { KeptMessages } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { delayedNote, FATES } from '../../reports/delayed.ts';
import { countKept, keptNote } from '../../reports/kept.ts';
import { UNBOUND_EFFECT } from '../../reports/setting-text.ts';
import { actualKind, kindOf } from '../shared/advice.ts';
import {
  commandGroup,
  deleteCommand,
  integers,
  pairs,
  settingsOf,
  withKey,
  withSet,
  withYes,
} from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { look } from '../shared/delayed-look.ts';
import { countedListCommand, printPage, withPaging } from '../shared/paging.ts';
import { discardKept, listKept, redriveKept } from './kept.ts';
import { REDRIVE_WAIT_MS } from './redrive-letters.ts';

export function addExchanges(program: Command, context: Context): void {
  const exchanges = commandGroup(program, 'exchanges', [
    'create events --type topic',
    "bind events orders --routing-key 'order.#'",
    'bindings events',
    "unbind events orders --routing-key 'order.#'",
  ])
    .alias('exchange')
    .description('manage exchanges and bindings');
  const exchange = (name: string) => context.client.exchange(name);

  countedListCommand(exchanges)
    .description('list exchanges')
    .action(({ counts, all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          load: (range) => context.client.exchanges({ ...selection, ...range }),
          print: (page) =>
            context.listCounted(
              page,
              'name type delayed alternate_exchange bindings=binding_count',
              counts &&
                (async ({ name }) => ({
                  binding_count: (await Array.fromAsync(exchange(name).bindings())).length,
                })),
            ),
        },
      ),
    );
  withSet(exchanges.command('create <exchange>'))
    .description('create an exchange unless it exists')
    .option('--type <type>', 'direct, fanout, topic, headers or x-consistent-hash', 'direct')
    .option('--delayed', 'delay messages before routing them')
    .option('--alternate-exchange <name>', 'receives messages that match no binding')
    .action(async (name, options) =>
      context.print(await exchange(name).declare(settingsOf(options)), `exchange ${name} is ready`),
    );
  exchanges
    .command('info <exchange>')
    .description('show settings')
    .action(async (name) => context.print(await exchange(name).describe()));
  withYes(deleteCommand(exchanges))
    .argument('<exchange>')
    .description('delete an exchange with its bindings')
    .action(async (name, { yes, ...options }) => {
      const kept =
        context.asks(yes) &&
        keptNote(await countKept(context.connect(1), { exchange: name }), 'deletion');
      if (kept) await context.confirm(`Delete ${name}? ${kept}`, yes);
      const delayed = await look(context, { exchange: name });
      await exchange(name).delete(options);
      if (delayed.count) context.warn(delayedNote(delayed, FATES.deletion));
      await context.print({ deleted: name });
    });
  withPaging(exchanges.command('bindings <exchange>'))
    .description('list bindings')
    .action((name, flags) =>
      printPage(context, flags, {
        load: (range) => exchange(name).bindings(range),
        print: 'destination type=destination_type routing_key arguments',
      }),
    );
  addBinding(exchanges, context);
  addKept(exchanges, context);
}

function addKept(exchanges: Command, context: Context): void {
  const keptOf = (name: string): KeptMessages => context.client.exchange(name).kept;
  const selecting = (verb: string): Command =>
    withKey(exchanges.command(`${verb} <exchange>`)).option(
      '--offsets <list>',
      'only these comma-separated offsets',
      integers,
    );
  withPaging(withKey(exchanges.command('dead <exchange>')))
    .description('list the messages that the exchange has kept, because they could go nowhere')
    .action((name, options) =>
      listKept(context, { source: context.client.exchange(name), kind: 'exchange' }, options),
    );
  withYes(selecting('redrive'))
    .description('move kept messages to a queue, by default all')
    .requiredOption('--to <queue>', 'the destination')
    .action((name, options) =>
      redriveKept(context, { kept: keptOf(name), name }, { ...options, waitMs: REDRIVE_WAIT_MS }),
    );
  withYes(selecting('discard'))
    .description('discard kept messages, by default all')
    .action((name, options) => discardKept(context, { kept: keptOf(name), name }, options));
}

function addBinding(exchanges: Command, context: Context): void {
  const command = (name: string) =>
    exchanges
      .command(`${name} <exchange> <destination>`)
      .option('--routing-key <key>', 'the key or pattern to match', '')
      .option(
        '--destination-type <type>',
        'stream, queue or exchange (default: the stream, queue or super stream of that name)',
      )
      .option('--arg <name=value>', 'a binding argument; repeatable', pairs);

  command('bind')
    .description('route matching messages to a destination')
    .action(async (name, destination, { arg, ...options }) => {
      const bind = (destinationType: 'stream' | 'queue' | 'exchange') =>
        context.client
          .exchange(name)
          .bind({ destinationType, ...options, destination, arguments: arg });
      const binding = await bind('stream').catch((error) => {
        const kind = options.destinationType ? undefined : actualKind(error);
        if (kind === 'queue') return bind('queue');
        if (kind === 'super stream') return bind('exchange');
        throw error;
      });
      await context.print(binding, `bound ${destination} to ${name}`);
    });
  command('unbind')
    .description('remove a binding')
    .action(async (name, destination, { arg = {}, routingKey, destinationType }) => {
      const exchange = context.client.exchange(name);
      const isSuperStream =
        !destinationType && (await kindOf(context.client, destination)) === 'super stream';
      const wanted = isSuperStream ? 'exchange' : destinationType;
      for await (const binding of exchange.bindings()) {
        const args = Object.fromEntries(
          Object.entries(binding.arguments).map(([key, value]) => [
            key,
            typeof value === 'string' ? value : JSON.stringify(value),
          ]),
        );
        const type = wanted ?? (binding.destination_type === 'queue' ? 'queue' : 'stream');
        const found = [binding.destination, binding.destination_type, binding.routing_key, args];
        if (!isDeepStrictEqual(found, [destination, type, routingKey, arg])) continue;
        await exchange.unbind(binding);
        return await context.print(
          binding,
          `unbound ${destination} from ${name}; ${UNBOUND_EFFECT}`,
        );
      }
      throw new ClientError(`no binding matches; see "varve exchanges bindings ${name}"`, {
        code: 'not_found',
        status: 404,
      });
    });
}
