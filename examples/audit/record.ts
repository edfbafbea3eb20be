/** Records sample events, a stream for each tenant: node record.ts EVENTS TENANTS. tenant-0 gets the most. */
import process from 'node:process';
import { connect } from 'varve/client';

const [events = 10_000, tenants = 20] = process.argv.slice(2).map(Number);
const ACTIONS = ['login', 'export', 'invite', 'login'];
const BATCH = 1_000;
const varve = connect();

function eventOf(id: number) {
  const [actor, action] = [`user-${id % 7}`, ACTIONS[id % ACTIONS.length]];
  return { key: actor, headers: { action }, json: { id, actor, action } };
}

let id = 0;
for (let tenant = tenants - 1; tenant >= 0; tenant--) {
  const stream = varve.stream(`audit.tenant-${tenant}`);
  const end = tenant === 0 ? events : id + Math.ceil((0.8 * events) / tenants);
  while (id < end) {
    const batch = Array.from({ length: Math.min(BATCH, end - id) }, () => eventOf(id++));
    await stream.publish(batch, { create: true });
  }
}
console.log(`recorded ${id} events`);
