/** Breaks the generations of resources, and the removal of their markers (PROTOCOL R33). */
import { always, type Mutation } from './mutation.ts';

const GENERATIONS = 'lib/stores/aws/shared/generations.ts';
const SWEEP = 'lib/stores/aws/maintenance/sweep-markers.ts';
const EXCHANGES = 'lib/stores/aws/exchanges/aws-exchanges.ts';

function mutation(name, what, ...patches): Mutation {
  return { name, what, scenario: 'undoing', seedsMax: 1_000, patches };
}

const patch = (file, find, replace) => ({ file, find, replace });

export const GENERATION_MUTATIONS: readonly Mutation[] = [
  mutation('any-generation', 'writes under any generation', always(GENERATIONS, '#g = :read', "'")),
  mutation(
    'over-a-new-marker',
    'writes over a marker that it did not read',
    always(GENERATIONS, 'attribute_not_exists(#g)', "'"),
  ),
  mutation(
    'generation-reused',
    'keeps the generation that it read',
    patch(GENERATIONS, 'g: hexValue(next)', 'g: read ?? hexValue(next)'),
  ),
  mutation(
    'cancelled-by-reading',
    'takes an unchanged marker as proof that a write will not apply',
    patch(
      GENERATIONS,
      'const cancelling = random.hex128();',
      `const cancelling = random.hex128();
  const seen = await table.get(advance.marker);
  if (String(seen?.g.B) === String(advance.read?.B)) throw new Error('unchanged');`,
    ),
    patch(
      GENERATIONS,
      "if (error instanceof StoreError) return 'unknown';",
      `if (error.message === 'unchanged') throw unavailableError('cancelled');
  if (error instanceof StoreError) return 'unknown';`,
    ),
  ),
  mutation(
    'overtaken-as-applied',
    "takes another request's generation for its own",
    patch(GENERATIONS, "generation === advance.next ? 'applied' : 'unknown'", "'applied'"),
  ),
  mutation(
    'overtaken-as-cancelled',
    'repeats a write that may have applied before another request',
    patch(GENERATIONS, "? 'applied' : 'unknown'", "? 'applied' : 'cancelled'"),
  ),
  mutation(
    'marker-without-lifetime',
    'removes a marker at once',
    patch(SWEEP, 'if (ageMs >= LIFETIME_MS)', 'if (marker)'),
  ),
  mutation(
    'deletion-without-marker',
    'deletes a stream outside its generation',
    patch(
      'lib/stores/aws/streams/create-stream.ts',
      'deleteWithTombstone(fenced,',
      'deleteWithTombstone(context,',
    ),
  ),
  mutation(
    'creation-without-marker',
    'creates a stream outside its generation',
    patch(
      'lib/stores/aws/streams/create-stream.ts',
      'await table.transact(',
      'await context.table.transact(',
    ),
  ),
  {
    ...mutation(
      'unbind-without-marker',
      'unbinds outside the generation of the binding',

      patch(EXCHANGES, 'transactTracked(fenced,', 'transactTracked(context,'),
    ),
    scenario: 'routing',
  },
];
