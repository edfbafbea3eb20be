/** Redrives some or all of the dead letters in a queue. It never moves a message that has not died. */
import type { ComponentChildren as Children, VNode } from 'preact';
import type { DeliveredMessage, Redriven } from '../../client/connect.ts';
import { planWaiting } from '../../reports/plans.ts';
import { destinationsText, noReturnAdvice } from '../../reports/redriven.ts';
import { count, plural } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { Action, type Controls } from '../shared/action.tsx';
import { counted, type Selectors, selectorsOf } from '../shared/counted.tsx';
import { currentQuery } from '../shared/location.ts';
import { useSelection } from '../shared/scope.ts';
import { client, permits } from '../shared/session.ts';

export function lastDeaths(messages: readonly DeliveredMessage[]): readonly unknown[] {
  return messages.flatMap(({ headers }) => asFields(headers['x-death'])[0] ?? []);
}

/** Whether the user may return any of these messages to where it died. */
export function mayReturn(messages: readonly DeliveredMessage[]): boolean {
  return lastDeaths(messages)
    .map(asFields)
    .some(({ queue, group }) => permits.may(group ? 'configure' : 'write', String(queue)));
}

/** A redrive cannot select by text, so it takes more than a search shows. */
function searchCautions({ key, offsets }: Selectors): string[] {
  if (key || offsets || !currentQuery()['text']) return [];
  return [
    'The search does not limit this redrive, which also takes the messages of other keys. To redrive one key, click it in the list',
  ];
}

/** Without the permission for every group that has letters here, the request would fail. */
async function mayReturnToGroups(
  name: string,
  { key }: Selectors,
  signal: AbortSignal,
): Promise<boolean> {
  const { groups = [] } = await client.queue(name).errors({ ...(key && { key }), signal });
  return permits.may('configure') && groups.every(({ stream }) => permits.may('configure', stream));
}

/** Redrives what fits. */
export function redriveControls({ signal, onProgress }: Controls) {
  return { signal, waitMs: 1_000, onProgress: ({ redriven }: Redriven) => onProgress(redriven) };
}

export function redrivenText(total: Redriven): string {
  const { redriven, skips = [] } = total;
  const to = destinationsText(total);
  const left = skips.map((one) => {
    const advice = noReturnAdvice(one.reason, 'Redrive, “To this queue”');
    return ` Left ${count(one.count)}: ${one.message}${advice ? `; ${advice}` : ''}.`;
  });
  return `Moved ${plural(redriven, 'message')}${to ? ` to ${to}` : ''}.${left.join('')}`;
}

interface Props {
  readonly name: string;
  readonly label: string;
  readonly title: string;
  /** Whether the user may write to a destination. */
  readonly hasDestination: boolean;
  readonly isMain?: boolean;
  readonly only?: Selectors;
  readonly children: Children;
}

export function RedriveLetters({ name, hasDestination, isMain, only, ...action }: Props): VNode {
  const queue = client.queue(name);
  const fixed = { ...useSelection(), ...only };
  return (
    <Action
      {...action}
      isAllowed={hasDestination && permits.may('read', name)}
      tone={isMain ? 'primary' : undefined}
      verb="moved"
      check={(values) => searchCautions({ ...selectorsOf(values), ...fixed })}
      preview={async (values, signal) => {
        const selection = { ...selectorsOf(values), ...fixed, deadLetters: true } as const;
        const { to, groups } = values;
        const plan = await planWaiting(queue, selection, { signal });
        const routing = to
          ? { to }
          : { groups: groups !== 'skip' && (await mayReturnToGroups(name, selection, signal)) };
        return counted(plan, {
          verb: 'redrive',
          noun: 'dead letter',
          selection,
          run: async (options) =>
            redrivenText(
              await queue.redrive({
                ...selection,
                ...routing,
                ...options,
                ...redriveControls(options),
              }),
            ),
        });
      }}
    />
  );
}
