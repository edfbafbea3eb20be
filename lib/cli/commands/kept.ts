/** The parts of `dead` and `discard` that queues, groups and exchanges share (SPEC DL27). */

import type { Command } from 'commander';
import type {
  Exchange,
  KeptCount,
  KeptMessages,
  KeptSelection,
  Queue,
  RedriveOptions,
} from '../../client/connect.ts';
import { commandLine } from '../../reports/command-line.ts';
import { HIDDEN_NAME } from '../../reports/dead-letter-text.ts';
import { errorText } from '../../reports/diagnosis.ts';
import { type KeptFailure, keptFailureOf, keptTotal } from '../../reports/kept.ts';
import { planKept } from '../../reports/plans.ts';
import { deadLetterRouteOf, queuesOnRoute } from '../../reports/topology.ts';
import { keyText, plural } from '../../reports/units.ts';
import { serviceFlags } from '../shared/advice.ts';
import { confirmCount } from '../shared/confirm-count.ts';
import type { Context } from '../shared/context.ts';
import { type PageFlags, printPage } from '../shared/paging.ts';
import { progressLines, runChanging } from '../shared/progress.ts';
import { explainEmptySelection } from './errors.ts';
import { type BodyPreview, messageLines, previewOf } from './read.ts';
import { redriveLetters } from './redrive-letters.ts';

type ListFlags = Parameters<KeptMessages['list']>[0];

interface KeptRow extends KeptFailure, BodyPreview {
  readonly detail: string | undefined;
}

export async function keptRows(
  kept: KeptMessages,
  kind: Parameters<typeof keptFailureOf>[1],
  flags: ListFlags,
): Promise<readonly KeptRow[]> {
  const rows: KeptRow[] = [];
  for await (const message of kept.list(flags)) {
    const failure = keptFailureOf(message, kind);
    rows.push({ ...failure, detail: errorText(failure.error), ...previewOf(message) });
  }
  return rows;
}

/** With `--json`, prints the whole messages. */
export async function listKept(
  context: Context,
  {
    source,
    kind,
  }: {
    readonly source: Pick<Queue | Exchange, 'kept' | 'describe'>;
    readonly kind: 'queue' | 'exchange';
  },
  flags: PageFlags & { readonly key?: string },
): Promise<void> {
  const { all: _, ...selection } = flags;
  if (context.options.json) {
    const messages = await Array.fromAsync(source.kept.list(selection));
    return await context.write(messageLines(context, messages));
  }
  await printPage(context, flags, {
    load: (range) => keptRows(source.kept, kind, { ...selection, ...range }),
    async print(page) {
      const rows = await Array.fromAsync(page);
      const error = rows.some(({ detail }) => detail) ? ' error=detail' : '';
      await context.list(rows, `offset reason failed=failed_at key body=preview${error}`);
    },
    total: async () =>
      flags.key === undefined ? keptTotal((await source.describe()).kept) : undefined,
  });
}

export async function discardKept(
  context: Context,
  { kept, name }: { readonly kept: KeptMessages; readonly name: string },
  { yes, ...options }: KeptSelection & { readonly dryRun?: boolean; readonly yes?: boolean },
): Promise<void> {
  const { key, dryRun } = options;
  if (dryRun) {
    const discarded = await kept.discard({
      ...options,
      onProgress: progressLines(context, 'counted'),
    });
    return await context.print(
      { discarded },
      `This would discard ${plural(discarded, 'kept message')}.`,
    );
  }
  const withTheKey = key === undefined ? '' : ` with the key ${keyText(key)}`;
  const bound = await confirmCount(context, {
    yes,
    plan: (controls) => planKept(kept, options, controls),
    question: (count) => `Discard ${plural(count, 'kept message')} of ${name}${withTheKey}?`,
  });
  const discarded = await runChanging(context, 'discarded', (controls) =>
    kept.discard({ ...options, ...bound, ...controls }),
  );
  await context.print({ discarded });
  if (discarded === 0) await explainEmptySelection(context, kept, options);
}

export async function redriveKept(
  context: Context,
  { kept, name }: { readonly kept: KeptMessages; readonly name: string },
  { yes, ...options }: RedriveOptions & { readonly yes?: boolean | undefined },
): Promise<void> {
  const { to, groups: _, waitMs: __, ...selection } = options;
  const bound = await confirmCount(context, {
    yes,
    plan: (controls) => planKept(kept, selection, controls),
    question: (count) =>
      `Redrive ${plural(count, 'kept message')} of ${name}${to ? ` to ${to}` : ''}?`,
  });
  await redriveLetters(context, kept, { ...options, ...bound });
}

/** A queue or group, with the settings in effect. */
interface RoutedSource {
  readonly name: string;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly kept?: readonly KeptCount[] | undefined;
}

/** After `dead`, `errors` and `redrive`, names the queue that has the source's dead letters (SPEC MO22). Only advice, so it never fails the command. */
export async function mentionDeadLetters(
  context: Context,
  command: Command,
  { kind, describe }: { readonly kind: 'queue' | 'group'; describe(): Promise<RoutedSource> },
): Promise<void> {
  if (!['dead', 'errors', 'redrive'].includes(command.name())) return;
  if (context.options.json || command.getOptionValue('waiting')) return;
  const source = await describe().catch(() => undefined);
  const route = source && deadLetterRouteOf(source.settings);
  if (source === undefined || route === undefined) return;
  const [queue = 'QUEUE'] = queuesOnRoute(route, { bindings: [] }).filter(
    (name) => name !== HIDDEN_NAME,
  );
  const suggest = (action: string, flags: readonly string[] = []) =>
    commandLine({ action, names: [queue], flags }, serviceFlags(context));
  const redrive = suggest('queues redrive', kind === 'group' ? ['--groups'] : []);
  context.warn(
    `the dead letters of ${source.name} are not included${source.kept ? ', except the kept ones' : ''}; for the queue that has them, run "${suggest('queues errors')}" or "${redrive}"`,
  );
}
