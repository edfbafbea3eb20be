/** Records the transactions of some requests, and restores the table to the middle of each. */
import { expect } from 'vitest';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import { layoutItem } from './account.ts';

/** Takes the requests of late-writes/operations.ts. A number lets that many ms pass, and a function gets the service. */
export function openService(aws, { startMs, fields = {} } = {}) {
  const api = createApi({ store: 'aws', aws, startMs });
  const driven = async (work) => {
    let isDone = false;
    void Promise.allSettled([work]).then(() => {
      isDone = true;
    });
    for (let turns = 0; !isDone; turns++) {
      await new Promise(setImmediate);
      if (turns > 100) await api.clock.advance(50);
    }
    return await work;
  };
  const send = async (request) => {
    const filled = JSON.stringify(request).replace(/\$(\w+)/g, (_, name) => fields[name]);
    const [line, body] = JSON.parse(filled);
    const answer = await driven(api.call(line.replace(' ', ' /v1/'), { body: body ?? undefined }));
    expect(answer.status, `${line}: ${answer.text}`).toBeLessThan(500);
    for (const [, name, value] of answer.text.matchAll(/"(claim|id)":"([^"]+)"/g))
      fields[name] = value;
    return { ...(answer.text && answer.json()), status: answer.status };
  };
  const pass = async (ms) => {
    await api.clock.advance(ms);
    for (const work of [api.release, api.expire, api.maintain]) await driven(work());
  };
  const run = async (...steps) => {
    for (const step of steps) {
      if (typeof step === 'number') await pass(step);
      else if (typeof step === 'function') await step(service);
      else {
        const { status, message } = await send(step);
        expect(status, `${step[0]}: ${message}`).toBeLessThan(300);
      }
    }
  };
  const auditOf = (table) =>
    createAwsAudit(
      createAwsContext({
        ...aws,
        table,
        clock: api.clock,
        random: createSystemRandom(),
        meter: createPrometheusMeter(),
        telemetry: api.http.telemetry,
      }),
    );
  const repair = (table = aws.table) => driven(Array.fromAsync(auditOf(table).repair()));
  const audit = async (watcher = {}) => {
    const findings = [];
    const found = ({ kind, what }) => kind === 'orphan' || findings.push(what);
    await auditOf(aws.table).run(
      { found, progress() {}, ...watcher },
      new AbortController().signal,
    );
    return findings;
  };
  const service = { ...aws, api, fields, send, run, repair, audit };
  return service;
}

/** Returns the transactions of `during`. The bucket keeps every version. */
export async function recordTransactions(given, during) {
  const table = createMemoryTable();
  const objects = createMemoryObjects();
  const bodies = new Map();
  const transactions = [];
  const log = [];
  let isRecording = false;
  objects.watch(({ name, bytes }) => bytes && bodies.set(name, bytes));
  table.watch((change) => log.push(change));
  const transact = (steps, token) => {
    const items = isRecording && table.items();
    log.length = 0;
    const result = table.transact(steps, token);
    const moment = { startMs: live.api.clock.nowMs() + 3_600_000, fields: { ...live.fields } };
    if (items && log.length > 0) transactions.push({ items, changes: [...log], bodies, moment });
    return result;
  };
  const live = openService({ table: { ...table, transact }, objects });
  await live.run(...given);
  isRecording = true;
  await live.run(...during);
  return transactions;
}

/** The table an hour later, with only the `kept` changes of the transaction. */
export async function restore({ items, bodies, moment }, kept) {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  for (const item of [layoutItem(14), ...items]) await aws.table.put({ item }, 'repair');
  for (const { key, after } of kept)
    await (after ? aws.table.put({ item: after }, 'repair') : aws.table.deleteMany([key]));
  for (const [name, bytes] of bodies) await aws.objects.put(name, bytes);
  return openService(aws, structuredClone(moment));
}

/** Every proper part of a small transaction. Of a larger one, each change alone, and all but each. */
export function cutsOf({ changes }) {
  if (changes.length > 5)
    return changes.flatMap((one) => [[one], changes.filter((other) => other !== one)]);
  return Array.from({ length: 2 ** changes.length - 2 }, (_, index) =>
    changes.filter((_change, bit) => ((index + 1) >> bit) & 1),
  );
}

/** Acknowledges everything, dead messages included, and returns the texts. A missing resource has none. */
export async function drain({ send }, path) {
  if (path.includes('/groups/')) await send([`POST ${path}/redrive`, {}]);
  const texts = [];
  for (;;) {
    const { claim, messages } = await send([`POST ${path}/receive`, { member: 'after', max: 200 }]);
    if (!claim) return texts;
    texts.push(...messages.map(({ text }) => text));
    await send([`POST ${path}/ack`, { claim }]);
  }
}
