/** Breaks bindings, the exchange cache and routing records (PROTOCOL R13, R18). */
import { afterTransaction, always, type Mutation } from './mutation.ts';

const KNOWN = 'lib/stores/aws/exchanges/exchange-cache.ts';
const BIND = 'lib/stores/aws/exchanges/bind-exchange.ts';
const RECORD = 'lib/stores/aws/exchanges/record-item.ts';
const EXCHANGES = 'lib/stores/aws/exchanges/aws-exchanges.ts';

export const ROUTING_MUTATIONS: readonly Mutation[] = [
  {
    name: 'revision-of-any-incarnation',
    what: 'validates a cached exchange by revision without checking its incarnation',
    scenario: 'routing',
    seedsMax: 300,
    patches: [
      {
        file: KNOWN,
        find: 'cached?.compiled.id === stored.entry.exchangeId && cached.revision === stored.revision',
        replace: 'cached?.revision === stored.revision',
      },
    ],
  },
  {
    name: 'bindings-before-revision',
    what: 'caches bindings under a revision that it read after them',
    scenario: 'routing',
    seedsMax: 300,
    patches: [
      {
        file: KNOWN,
        find: 'const loaded = (cached && (await this.#update(cached, stored, item))) ?? (await this.#load(stored));',
        replace: `const early = await this.#load(stored);
    const again = await this.#context.table.get(exchangeKey(name));
    const loaded = again ? { ...early, revision: decodeExchange(again).revision } : early;`,
      },
    ],
  },
  {
    name: 'revision-not-read',
    what: 'routes by cached bindings without checking the revision',
    scenario: 'routing',
    seedsMax: 300,
    patches: [
      { file: KNOWN, find: 'if (isSame) return cached;', replace: 'if (cached) return cached;' },
    ],
  },
  {
    name: 'known-beyond-graph',
    what: 'uses cached exchanges that became reachable without checking their revisions',
    scenario: 'routing',
    seedsMax: 300,
    patches: [
      {
        file: KNOWN,
        find: 'unread = reachable(name, (one) => seen.get(one)).filter((one) => !seen.has(one));',
        replace: `for (const one of reachable(name, (each) => seen.get(each) ?? this.#cache.get(each))) {
        if (!seen.has(one) && this.#cache.has(one)) seen.set(one, this.#cache.get(one));
      }
      unread = reachable(name, (one) => seen.get(one)).filter((one) => !seen.has(one));`,
      },
    ],
  },
  {
    name: 'bound-without-revision',
    what: 'binds without incrementing the revision of the exchange',
    scenario: 'routing',
    seedsMax: 100,
    patches: [{ file: BIND, find: 'SET #r = #r + :one', replace: 'SET #o = :one' }],
  },
  {
    name: 'unbound-without-revision',
    what: 'unbinds without incrementing the revision of the exchange',
    scenario: 'routing',
    seedsMax: 100,
    patches: [
      {
        file: EXCHANGES,
        find: 'nextRevision(source, id, key)',
        replace:
          "{ ...nextRevision(source, id, key), update: 'SET #o = :one, #la = :changed, #lb = :none' }",
      },
    ],
  },
  {
    name: 'unbound-still-cached',
    what: 'keeps a cached binding whose key is listed as changed',
    scenario: 'routing',
    seedsMax: 300,
    patches: [{ file: KNOWN, find: '!keys.includes(key)', replace: '!found.has(key)' }],
  },
  {
    name: 'unbound-as-addition',
    what: 'only extends a cached exchange although it has a binding that changed',
    scenario: 'routing',
    seedsMax: 300,
    patches: [{ file: KNOWN, find: 'isAdditive && extendExchange(', replace: 'extendExchange(' }],
  },
  {
    name: 'bound-to-what-is-gone',
    what: 'binds to a destination that was deleted or recreated',
    scenario: 'routing',
    seedsMax: 300,
    patches: [
      {
        file: BIND,
        find: 'if (!isItself) steps.push(checkDestination(destination));',
        replace: '',
      },
    ],
  },
  {
    name: 'bound-to-another-source',
    what: 'binds without checking the incarnation of the source exchange',
    scenario: 'routing',
    seedsMax: 1_000,
    patches: [
      {
        file: BIND,
        find: "condition: '#i = :id',\n      values: { ':one'",
        replace: "condition: '(#i = :id OR attribute_exists(#k))',\n      values: { ':one'",
      },
    ],
  },
  {
    name: 'last-binding-of-before',
    what: 'auto-deletes an exchange that concurrently gained a binding',
    scenario: 'routing',
    seedsMax: 1_000,
    patches: [always(EXCHANGES, '#i = :id AND #r = :revision', "'")],
  },
  {
    name: 'alternate-not-read',
    what: 'does not load the alternate exchange',
    scenario: 'routing',
    seedsMax: 100,
    patches: [
      {
        file: KNOWN,
        find: 'if (settings.alternateExchange !== undefined) next.push(settings.alternateExchange);',
        replace: '',
      },
    ],
  },
  {
    name: 'bindings-of-deleted-exchange',
    what: 'never deletes the bindings of a deleted exchange',
    scenario: 'routing',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/stores/aws/maintenance/sweep-streams.ts',
        find: '    bindingPartition(id),\n    recordPartition(id),',
        replace: '    recordPartition(id),',
      },
    ],
  },
  {
    name: 'forgets-bound-anew',
    what: 'prunes a binding that was concurrently rebound to a recreated stream',
    scenario: 'race-pruning',
    seedsMax: 50,
    patches: [
      {
        file: 'lib/stores/aws/exchanges/prune-bindings.ts',
        find: "condition: '#i = :gone'",
        replace: "condition: '(#i = :gone OR attribute_exists(#k))'",
      },
    ],
  },
  {
    name: 'noted-behind-commit',
    what: 'records a delivery after the commit instead of atomically with it',
    scenario: 'remembering',
    seedsMax: 300,
    patches: afterTransaction('claim !== undefined'),
  },
  {
    name: 'noted-twice',
    what: 'stores a message in a stream that is already recorded as having received it',
    scenario: 'remembering',
    seedsMax: 300,
    patches: [always(RECORD, 'attribute_not_exists(#o.#to)')],
  },
  {
    name: 'noted-in-another-record',
    what: 'records a delivery in a routing record that was concurrently replaced',
    scenario: 'remembering',
    seedsMax: 1_000,
    patches: [
      {
        file: RECORD,
        find: "'#r = :rid AND attribute_not_exists",
        replace: "'(#r = :rid OR attribute_exists(#k)) AND attribute_not_exists",
      },
    ],
  },
  {
    name: 'record-over-taken',
    what: 'replaces a routing record after a concurrent delivery',
    scenario: 'remembering',
    seedsMax: 1_000,
    patches: [always(RECORD, 'size(#o) = :taken')],
  },
  {
    name: 'record-over-another',
    what: 'overwrites a concurrently created routing record',
    scenario: 'remembering',
    seedsMax: 1_000,
    patches: [
      {
        file: RECORD,
        find: "return { item, condition: 'attribute_not_exists(#k)' };",
        replace: 'return { item };',
      },
    ],
  },
];
