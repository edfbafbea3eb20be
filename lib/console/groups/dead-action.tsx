/** Redrives or discards some or all of a group's dead messages. */
import type { ComponentChildren as Children, VNode } from 'preact';
import type { Group } from '../../client/connect.ts';
import { planDead } from '../../reports/plans.ts';
import { plural } from '../../reports/units.ts';
import { Action } from '../shared/action.tsx';
import { counted, type Selectors, selectorsOf } from '../shared/counted.tsx';
import { useMayRepair, useSelection } from '../shared/scope.ts';

const VERBS = {
  redrive: { done: 'Requeued', effect: 'Workers will receive them again.' },
  discard: {
    done: 'Discarded',
    effect: 'The group will not receive them again. They stay in the stream.',
  },
};

interface Props {
  readonly group: Group;
  readonly verb: keyof typeof VERBS;
  readonly label: string;
  readonly title: string;
  readonly isMain?: boolean;
  readonly only?: Selectors;
  readonly children?: Children;
}

export function DeadAction({ group, verb, only, isMain, children, ...texts }: Props): VNode {
  const fixed = { ...useSelection(), ...only };
  const { done, effect } = VERBS[verb];
  const tone = isMain ? 'primary' : undefined;
  return (
    <Action
      {...texts}
      isAllowed={useMayRepair()}
      tone={verb === 'discard' ? 'danger' : tone}
      verb={done.toLowerCase()}
      preview={async (values, signal) => {
        const selection = { ...selectorsOf(values), ...fixed };
        return counted(await planDead(group, selection, { signal }), {
          verb,
          noun: 'dead message',
          selection,
          run: async (options) =>
            `${done} ${plural(await group[verb]({ ...selection, ...options }), 'message')}.`,
        });
      }}
    >
      {children}
      <p>{effect}</p>
    </Action>
  );
}
