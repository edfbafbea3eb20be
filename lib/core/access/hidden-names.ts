/** Keeps the names of other resources out of responses and errors, unless the caller has a scope on them (SPEC A5). */

import { isDefaultExchange } from '../dead-letters/target.ts';
import type { Fields } from '../values/field-table.ts';
import { mayKnow, type Principal } from './permission.ts';

/** Reserved, so no resource has this name and no setting accepts it. */
export const HIDDEN_NAME = 'varve.hidden';

/** The settings of a queue, group or exchange whose values the principal may not see. */
export function hiddenSettings(principal: Principal, settings: Fields): readonly string[] {
  const isHidden = (name: unknown) =>
    typeof name === 'string' && !isDefaultExchange(name) && !mayKnow(principal, name);
  const { dead_letter_exchange: exchange, dead_letter_routing_key: key } = settings;
  // The key names a queue on the default exchange, and often on others too.
  const hidesKey =
    typeof key === 'string' &&
    (typeof exchange === 'string' && isDefaultExchange(exchange)
      ? isHidden(key)
      : isHidden(exchange));
  return [
    ...['alternate_exchange', 'dead_letter_exchange'].filter((field) => isHidden(settings[field])),
    ...(hidesKey ? ['dead_letter_routing_key'] : []),
  ];
}
