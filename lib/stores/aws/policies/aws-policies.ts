/** The Policies port on one item: r revision, d the document as JSON. */

import { decodePolicies, NO_POLICIES, type Policies } from '../../../ports/policies.ts';
import { numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import { type GenerationContext, writeUnderGeneration } from '../shared/generations.ts';

const KEY = { k: 'policies', s: 'p' };

export function createAwsPolicies(context: GenerationContext): Policies {
  return {
    async load() {
      const item = await context.table.get(KEY);
      return item
        ? { ...decodePolicies(textOf(item, 'd')), revision: numberOf(item, 'r') }
        : NO_POLICIES;
    },
    async save(document, expected) {
      const item = {
        k: textValue(KEY.k),
        s: textValue(KEY.s),
        r: numberValue(expected + 1),
        d: textValue(JSON.stringify(document)),
      };
      const result = await writeUnderGeneration(context, KEY, {
        kind: 'put',
        item,
        condition: 'attribute_not_exists(#k) OR #r = :read',
        values: { ':read': numberValue(expected) },
      });
      return result.kind === 'done';
    },
  };
}
