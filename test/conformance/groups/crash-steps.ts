import { createChance } from '../../simulation/chance.ts';
import { GROUP, pushing, QUEUE } from '../../support/push/pushing.ts';

export const SUPER_STREAM = '/v1/super-streams/o';
export const SEED = 1;
export const LEASE_MS = 2_000;
export const SOURCES = {
  group: [GROUP, {}],
  'key-ordered group': [GROUP, { ordering: 'key' }],
  'single-active group': [GROUP, { mode: 'single_active' }],
  'fair group': [GROUP, { fairness: 'key' }],
  queue: [QUEUE, {}],
  'priority queue': [QUEUE, { max_priority: 3 }],
  'fair queue': [QUEUE, { fairness: 'key' }],
  'super stream': [`${SUPER_STREAM}/groups/g`, {}],
};

export async function open(store, { source, count, seed = SEED }, attempts) {
  const world = pushing({ store, random: createChance(seed, 'crashes') });
  const [path, settings] = SOURCES[source];
  if (path.startsWith(SUPER_STREAM)) await world.request(`PUT ${SUPER_STREAM}`, { partitions: 3 });
  await world.request('PUT /v1/queues/dead');
  await world.declare(path, {
    ...settings,
    lease: LEASE_MS,
    max_attempts: attempts,
    dead_letter_queue: 'dead',
  });
  const texts = Array.from({ length: count }, (_, at) => `${at}`);
  await world.publish(
    path,
    ...texts.map((text, at) => ({ text, key: `k${at % 60}`, properties: { priority: at % 3 } })),
  );
  return Object.assign(world, {
    path,
    all: texts,
    draws: 0,
    done: new Set(),
    crashes: new Map(['3', '4', `${count - 5}`].map((text) => [text, 0])),
    post: (action, body) => world.request(`POST ${path}/${action}`, body),
    dead: async () => (await world.request('POST /v1/queues/dead/get', { max: 1_000 })).messages,
  });
}

export async function receiveAll({ post }, { concurrency, max }, member?) {
  const claims = [];
  while (claims.length < concurrency) {
    const received = await post('receive', { member, max });
    if (received.messages.length === 0) break;
    claims.push(received);
  }
  return claims;
}
