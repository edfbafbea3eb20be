/** Refuses a change that would remove or repeat messages, unless the request accepts that (SPEC T57-T59, GS4, GS5). */

import * as z from 'zod';
import { ANYONE, type Principal } from '../../../core/access/permission.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { guideFieldNames } from '../../../core/queues/guide-names.ts';
import { quote } from '../../../core/quote.ts';
import type { Removal } from '../../../core/removals/removal.ts';
import { maySee } from '../../../services/access/may-see.ts';
import type { Components } from '../../../services/components.ts';
import {
  estimateRemovals,
  type PlannedChange,
  type Removals,
} from '../../../services/removals/estimate-removals.ts';
import type { Repeat } from '../../../services/removals/find-repeats.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { lazy } from '../schemas/lazy.ts';
import { basedOnQuery } from '../shared/based-on.ts';
import { serializeRemovals, serializeRepeats } from './removal.schemas.ts';

export const consentParameter = lazy(() => ({
  accept_loss: z
    .boolean()
    .optional()
    .describe(
      'Makes the change even if it removes stored messages, or repeats them to a push target. Otherwise such a change gets 409 `would_remove`, with the figures in `removals` and `repeats`.',
    ),
}));

export const changeQuery = lazy(() => basedOnQuery().extend(consentParameter()));

export interface ChangeRequest {
  readonly components: Components;
  readonly principal: Principal;
  readonly query: { readonly accept_loss?: boolean | undefined };
}

interface Loss {
  readonly removals?: Removals;
  readonly repeats?: readonly Repeat[];
}

const NO_REMOVALS: Removals = { resources: [], later: [], isComplete: true };
/** The fields of the error have the others. */
const NAMED_MAX = 3;

/** Counts every resource, so that a caller who may only configure can still tighten a limit that removes nothing. */
export async function requireConsent(
  { components, principal, query }: ChangeRequest,
  plan: () => Promise<readonly PlannedChange[]>,
): Promise<void> {
  if (query.accept_loss) return;
  const { resources, later, isComplete } = await estimateRemovals(components, ANYONE, await plan());
  if (resources.length === 0 && isComplete) return;
  const isVisible = ({ name }: Removal): boolean => maySee(principal, { name: name as StreamName });
  const removals = {
    resources: resources.filter(isVisible),
    later: later.filter(isVisible),
    isComplete: isComplete && resources.every(isVisible),
  };
  refuseLoss({ removals });
}

/** Throws unless it is certain that no message is removed or repeated. */
export function refuseLoss({ removals = NO_REMOVALS, repeats = [] }: Loss): void {
  const effects = [...removals.resources.map(removalText), ...repeats.map(repeatText)];
  const others = effects.length - NAMED_MAX;
  const parts = [
    ...effects.slice(0, NAMED_MAX),
    ...(others > 0 ? [`it would affect ${others} more`] : []),
    ...(removals.isComplete
      ? []
      : ['it may remove messages that could not be counted, or that you may not read']),
  ];
  if (parts.length === 0) return;
  throw new LogError(`the change was not made: ${parts.join('; ')}`, {
    code: 'would_remove',
    details: { removals: serializeRemovals(removals), repeats: serializeRepeats(repeats) },
    hint: 'to make it anyway, repeat it with accept_loss=true',
  });
}

function removalText({ kind, name, messages, settings }: Removal): string {
  const cause = guideFieldNames(settings).join(', ');
  return `${kind.replace('_', ' ')} ${quote(name)} would lose about ${messages} of its messages (${cause})`;
}

function repeatText({ name, group, deliveredBy, messages, doubles }: Repeat): string {
  const other = quote(deliveredBy);
  const start = `it is created with start: ${quote(`group:${deliveredBy}`)}`;
  const effects = [
    messages > 0 &&
      `repeat up to ${messages} of the messages that group ${other} has delivered to the same target`,
    doubles && `share its target with group ${other}, so that each new message arrives twice`,
  ];
  const fix = doubles ? `${start} and you delete the push target of ${other}` : start;
  return `group ${quote(group)} of ${quote(name)} would ${effects.filter(Boolean).join(', and ')}, unless ${fix}`;
}
