/**
 * Transactions that no single small request causes. `first` precedes the repair, `again` is what a client repeats
 * after it, and `finding` what the audit may report instead of a repair.
 */
const QUEUE = 'queues/q';
const STREAM = 'streams/s';
const GROUP = `${STREAM}/groups/g`;

const put = (path, body = {}) => [`PUT ${path}`, body];
const times = (length, each) => Array.from({ length }, (_, n) => each(n));
const publish = (path, count, more = () => ({})) => [
  `POST ${path}/messages`,
  { messages: times(count, (n) => ({ text: `m${n}`, ...more(n) })) },
];
const withQuery = (query, [line, body]) => [`${line}?${query}`, body];
const receive = (path, max, member = 'w') => [`POST ${path}/receive`, { member, max }];
const settle = (path, action, more = {}) => [
  `POST ${path}/${action}`,
  { claim: '$claim', ...more },
];
const work = (path, max, ...actions) =>
  actions.flatMap((action) => [receive(path, max), settle(path, action), 10_000]);
const queue = (settings, ...batch) => [put(QUEUE, settings), publish(QUEUE, ...batch)];
const group = (settings, ...batch) => [
  put(STREAM),
  put(GROUP, settings),
  publish(STREAM, ...batch),
];
const keyed = (n) => ({ key: `t${n % 3}` });
const delayed = () => ({ delay_ms: 60_000 });
const valued = (n) => ({ headers: { id: `v${n}` } });
const deduplication = { header: 'id', cache_size: 100 };
const retried = (given, request, finding) => ({
  given,
  during: [request],
  again: [request],
  finding,
});
const exchange = (settings) => [
  put(QUEUE),
  put('exchanges/x', { type: 'fanout', ...settings }),
  ['POST exchanges/x/bindings', { destination_type: 'queue', destination: 'q' }],
];
const LONG_NAME = `streams/${'n'.repeat(30)}`;

/** A release postpones the messages of an exchange whose record is damaged. */
const editExchange =
  (edit) =>
  async ({ table }) => {
    const item = await table.get({ k: 'E=x', s: 'e' });
    await table.put({ item: { ...item, d: { S: edit(item.d.S) } } }, 'repair');
  };

export const STORIES = {
  'retries of a queue': { given: queue({}, 30), during: work(QUEUE, 10, 'nack', 'ack') },
  'retries of a group': {
    given: group({ max_attempts: 2 }, 30),
    during: work(GROUP, 10, 'ack', 'nack', 'nack'),
  },
  'a partial ack of retries': {
    given: [...group({}, 8), ...work(GROUP, 4, 'nack'), receive(GROUP, 4)],
    during: [settle(GROUP, 'ack', { through: 1 }), settle(GROUP, 'nack', { offsets: [2] })],
  },
  'key order': {
    given: group({ ordering: 'key' }, 12, keyed),
    during: [receive(GROUP, 1, 'slow'), ...work(GROUP, 4, 'nack', 'ack')],
  },
  'a seek over retries': {
    given: [...group({}, 8), ...work(GROUP, 4, 'nack')],
    during: [[`POST ${GROUP}/seek`, { from: 2 }]],
  },
  'a fair queue': {
    given: queue({ fairness: 'key' }, 600, keyed),
    during: work(QUEUE, 150, 'ack', 'ack'),
  },
  'retries under keys': {
    given: group({ fairness: 'key' }, 2, keyed),
    during: [...work(GROUP, 1, 'nack', 'nack'), ...work(GROUP, 2, 'ack')],
  },
  priorities: {
    given: queue({ max_priority: 3 }, 30, (n) => ({ properties: { priority: n % 3 } })),
    during: work(QUEUE, 4, 'ack', 'nack'),
  },
  'dead letters': {
    given: [put('queues/dead'), ...queue({ dead_letter_queue: 'dead', delivery_limit: 0 }, 6)],
    during: work(QUEUE, 3, 'nack'),
  },
  "a group's dead letters": {
    given: [put('queues/dead'), ...group({ dead_letter_queue: 'dead', max_attempts: 1 }, 6)],
    during: [...work(GROUP, 3, 'nack'), ['POST queues/dead/redrive', { groups: true }]],
  },
  'a held key': {
    given: group({ ordering: 'key', on_failure: 'hold', max_attempts: 1 }, 9, keyed),
    during: [
      ...work(GROUP, 1, 'nack'),
      ...work(GROUP, 9, 'ack'),
      [`POST ${GROUP}/redrive`, {}],
      ...work(GROUP, 1, 'ack', 'ack'),
    ],
  },
  'a held stream': {
    given: group({ ordering: 'stream', on_failure: 'hold', max_attempts: 2 }, 6),
    during: [
      ...work(GROUP, 2, 'ack', 'nack', 'nack'),
      [`POST ${GROUP}/redrive`, {}],
      ...work(GROUP, 1, 'ack'),
    ],
  },
  expiry: {
    given: [
      put('queues/dead'),
      ...queue(
        { dead_letter_queue: 'dead' },
        6,
        (n) => n % 2 && { properties: { expiration: '1000' } },
      ),
    ],
    during: [5_000, ...work(QUEUE, 2, 'nack')],
  },
  lanes: {
    given: [...group({}, 70), ...times(64, (n) => receive(GROUP, 1, `w${n}`))],
    during: work(GROUP, 2, 'nack', 'ack'),
  },
  'a full queue': {
    given: [
      ...queue({ max_length: 4 }, 4),
      receive(QUEUE, 1),
      receive(QUEUE, 3, 'other'),
      settle(QUEUE, 'ack'),
      publish(QUEUE, 3, (n) => ({ text: `n${n}` })),
    ],
    during: work(QUEUE, 1, 'nack'),
    finding: /may exceed its length limit/,
  },
  'delayed keys': retried(
    [put(QUEUE)],
    publish(QUEUE, 3, (n) => ({ ...(n > 0 && delayed()), idempotency_key: `k${n}` })),
  ),
  'a delayed batch with one key': retried(
    [put(QUEUE)],
    withQuery('idempotency_key=k', publish(QUEUE, 2, delayed)),
  ),
  'a delayed bulk': retried(
    [put(QUEUE)],
    withQuery('idempotency_key=k', publish(QUEUE, 120, delayed)),
    /lost up to/,
  ),
  'delayed publishing ids': retried(
    [put(QUEUE)],
    withQuery(
      'publisher=p',
      publish(QUEUE, 1, () => ({ ...delayed(), publishing_id: 1 })),
    ),
    /a retry with their publishing ids/,
  ),
  'a release from a bulk': {
    given: queue({}, 120, (n) => ({ delay_ms: n < 60 ? 1_000 : 60_000 })),
    during: [2_000],
  },
  'a postponed release': {
    given: [
      ...exchange({ delayed: true }),
      publish('exchanges/x', 2, delayed),
      editExchange((text) => `!${text}`),
    ],
    during: [61_000],
    first: [editExchange((text) => text.slice(1))],
  },
  'values of an exchange': retried(exchange({ deduplication }), publish('exchanges/x', 2, valued)),
  'delayed values of an exchange': retried(
    exchange({ deduplication, delayed: true }),
    publish('exchanges/x', 1, (n) => ({ ...valued(n), ...delayed() })),
  ),
  'an internal stream': {
    given: [],
    during: [put('exchanges/x', { type: 'fanout', delayed: true }), ['DELETE exchanges/x']],
    again: [...exchange({ delayed: true }), publish('exchanges/x', 1, delayed)],
  },
  'a long name': retried([], put(LONG_NAME)),
};
