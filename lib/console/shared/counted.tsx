/** The previews of discards and redrives, which count the selected messages and then take no others (SPEC CF2). */
import type { VNode } from 'preact';
import { emptySelectionHint, type Plan } from '../../reports/plans.ts';
import { plural } from '../../reports/units.ts';
import type { Controls, Previewed } from './action.tsx';
import { Input, type Values } from './forms.tsx';

export interface Selectors {
  readonly key?: string;
  readonly reason?: string;
  readonly errorType?: string;
  readonly offsets?: readonly number[];
}

/** An empty input selects all. */
export function selectorsOf({ key, reason }: Values): Selectors {
  return { ...(key && { key }), ...(reason && { reason }) };
}

export function ReasonInput(): VNode {
  return <Input label="Only with this reason" name="reason" placeholder="Any reason" />;
}

interface Counted<Bound> {
  readonly verb: 'discard' | 'redrive';
  /** Such as `dead letter`. */
  readonly noun: string;
  readonly selection: Selectors;
  /** Replaces the sentence with the count. */
  readonly text?: string;
  run(options: Bound & Controls): Promise<string>;
}

export function counted<Bound>(
  { count, bound, recount }: Plan<Bound>,
  {
    verb,
    noun,
    selection,
    run,
    text = `This would ${verb} ${plural(count, noun)}.`,
  }: Counted<Bound>,
): Previewed {
  if (count === 0) return nothingToDo(`No ${noun} is selected. ${emptySelectionHint(selection)}`);
  return {
    content: (
      <p class={`notice ${verb === 'discard' ? 'warn' : 'plain'}`}>{text} Later ones stay.</p>
    ),
    recount,
    run: (_, controls) => run({ ...bound, ...controls }),
  };
}

export function nothingToDo(reason: string): Previewed {
  return { content: <p>{reason}</p>, run: undefined };
}
