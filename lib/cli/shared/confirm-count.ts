/** On a terminal, a command counts the messages before it asks, and then takes no others (SPEC CF2). */
import type { SearchControls } from '../../client/connect.ts';
import { type Plan, planPurge } from '../../reports/plans.ts';
import type { Context } from './context.ts';
import { confirmRemoval } from './delayed-look.ts';
import { progressLines } from './progress.ts';

interface Counted<Bound> {
  readonly yes: boolean | undefined;
  plan(controls: SearchControls): Promise<Plan<Bound>>;
  question(count: number): string;
}

/** Returns the options that bound the action. There are none if nobody was asked. */
export async function confirmCount<Bound extends object>(
  context: Context,
  { yes, plan, question }: Counted<Bound>,
): Promise<Bound | undefined> {
  if (!context.asks(yes)) return undefined;
  const { count, bound, recount } = await plan({ onProgress: progressLines(context, 'counted') });
  if (count > 0) await context.confirm(question(count), yes);
  refuseIfChanged(await recount());
  return bound;
}

export async function confirmedPurge(
  context: Context,
  { kind, name, yes }: { kind: 'stream' | 'queue'; name: string; yes: boolean | undefined },
): Promise<object> {
  const destination = context.client[kind](name);
  if (!context.asks(yes)) return await destination.purge();
  // A purge needs no permission to read.
  const plan = await planPurge(context.client, kind, name).catch((error) =>
    error.code === 'forbidden' ? undefined : Promise.reject(error),
  );
  await confirmRemoval(context, `Purge ${name} of ${plan?.text ?? 'all its messages'}?`, {
    of: { [kind]: name },
    action: 'purge',
    yes,
  });
  refuseIfChanged(await plan?.recount());
  return await destination.purge(plan?.bound ?? {});
}

function refuseIfChanged(change: string | undefined): void {
  if (change !== undefined) throw new Error(`nothing was changed, because ${change}; start again`);
}
