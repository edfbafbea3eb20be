/** The field `kept` of the descriptions of queues, groups and exchanges (SPEC DL23). */
import * as z from 'zod';
import type { IdentifiedSource } from '../../../core/dead-letters/keeping.ts';
import type { Components } from '../../../services/components.ts';
import { countKept, type KeptCount } from '../../../services/dead-letters/count-kept.ts';

export function keptField() {
  const count = z.object({
    queue: z.string().describe('The keeping queue.'),
    messages: z
      .int()
      .min(1)
      .describe('Its depth. The groups of a stream share it, so select theirs with `group`.'),
  });
  return z
    .array(count)
    .optional()
    .describe(
      'Where the messages are that no destination took. Only a `GET` returns it, if there are any.',
    );
}

export async function serializeKept(
  components: Components,
  sources: readonly (IdentifiedSource | undefined)[],
): Promise<{ kept?: KeptCount[] }> {
  const kept = await countKept(
    components,
    sources.filter((source) => source !== undefined),
  );
  return kept.length > 0 ? { kept: [...kept] } : {};
}
