/** `varve status`: the health of every group and queue, worst first. */
import type { Command } from 'commander';
import type { Client, GroupInfo, KeyLoad, QueueInfo, StreamInfo } from '../../client/connect.ts';
import { printable } from '../../core/quote.ts';
import {
  diagnoseCache,
  diagnoseClients,
  diagnoseFailure,
  diagnoseGroup,
  diagnoseQueue,
  type Finding,
  isFailing,
  mqttRoleOf,
  STATES,
  severity,
} from '../../health/diagnosis.ts';
import { collect, loadEach, optional } from '../../health/loading.ts';
import { deadLetterQueues, partitionOwners } from '../../health/topology.ts';
import { bytes, plural } from '../../health/units.ts';
import { examples } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { withDeadLetterFlags } from '../shared/dead-letter-flags.ts';
import { table } from '../shared/format.ts';

export function addStatus(program: Command, context: Context): void {
  program
    .command('status')
    .description('show the service, your identity and the health of each group and queue')
    .option('--prefix <text>', 'only streams and queues whose names start with this')
    .option('--check', 'exit with 1 if anything is stuck')
    .addHelpText('after', examples('status', 'status --prefix orders --check'))
    .action(async ({ check, ...selection }) => {
      const { client, address } = context;
      const identity = await client.service.whoami();
      const service = await optional(client.service.overview());
      const { totals, work } = await survey(client, selection, diagnoseClients(service));
      const result = { url: address.url, service, identity, ...totals, work };
      const about = service ? `Varve ${service.version}, ${service.store} store,` : 'Varve';
      await context.print(
        result,
        `${about} at ${address.url}, as ${identity.subject ?? identity.principal}`,
      );
      if (!context.options.json) {
        const rows = work.map((row) => ({
          ...row,
          state: row.failing ? 'failing' : row.state,
          problems: row.problems.join(', ') || undefined,
        }));
        const summary = `${plural(totals.streams, 'stream')} with ${plural(totals.messages, 'message')} (${bytes(totals.bytes)}), ${plural(totals.queues, 'queue')}`;
        const columns = 'name kind state backlog inflight retrying dead members problems'.split(
          ' ',
        );
        await context.write(`${summary}\n${rows.length > 0 ? `\n${table(rows, columns)}\n` : ''}`);
        await context.write(keyTable(work));
        await context.write(work.flatMap(adviceLines).join(''));
      }
      const stuck = work.filter(({ state }) => state === 'stuck');
      if (check && stuck.length > 0)
        throw new Error(`stuck: ${stuck.map(({ name }) => name).join(', ')}`);
    });
}

function verdict(findings: readonly Finding[]) {
  const advice = findings.flatMap((one) => one.advice ?? []).map(withDeadLetterFlags);
  return {
    state: STATES[severity(findings)],
    ...(isFailing(findings) && { failing: true }),
    problems: findings.map(({ text }) => text),
    ...(advice.length > 0 && { advice }),
  };
}

function adviceLines({ name, advice = [] }: { name: string; advice?: string[] }): string[] {
  return advice.map((text) => `\n${printable(`${name} ${text}`)}\n`);
}

/** Keys are quoted, so that none can pass for the absence of a key or for another column. */
function keyTable(work: readonly { name: string; top_keys?: readonly KeyLoad[] }[]): string {
  const rows = work.flatMap(({ name, top_keys: keys = [] }) =>
    keys.map(({ key, ...counts }) => ({
      name,
      key: key === null ? '(no key)' : JSON.stringify(key),
      ...counts,
    })),
  );
  if (rows.length === 0) return '';
  return `\nBusiest keys:\n${table(rows, ['name', 'key', 'waiting', 'inflight'])}\n`;
}

/** A stream has a row only if it has a problem of its own. */
function streamRows(stream: StreamInfo) {
  const findings = diagnoseCache(stream);
  return findings.length === 0 ? [] : [{ name: stream.name, kind: 'stream', ...verdict(findings) }];
}

function groupRow(source: string, group: GroupInfo) {
  const { name, lag, ready, inflight, dead, members } = group;
  const counts = {
    backlog: lag.messages,
    retrying: ready,
    inflight,
    dead,
    members: members.length,
  };
  return {
    name: `${source}/${name}`,
    kind: 'group',
    ...counts,
    ...(group.top_keys && { top_keys: group.top_keys }),
    ...verdict(diagnoseGroup(group, Date.now())),
  };
}

function queueRow(queue: QueueInfo, hasDeadLetters: boolean) {
  const usual = mqttRoleOf(queue) ?? 'queue';
  return {
    name: queue.name,
    kind: hasDeadLetters ? 'dead-letter queue' : usual,
    backlog: queue.depth,
    retrying: queue.retrying,
    inflight: queue.unacknowledged,
    dead: queue.dead_lettering,
    members: queue.members,
    ...(queue.top_keys && { top_keys: queue.top_keys }),
    ...verdict(diagnoseQueue(queue, hasDeadLetters)),
  };
}

/** A resource that cannot be described becomes a row, so that it hides no other. */
function damageList() {
  const damaged = new Map<string, { name: string; kind: string } & ReturnType<typeof verdict>>();
  const readable = <Value>(request: Promise<Value>, name: string, kind = 'group') =>
    optional(request).catch((error): undefined => {
      damaged.set(name, {
        name,
        kind,
        ...verdict(diagnoseFailure(error)),
      });
    });
  return { readable, damaged };
}

async function survey(
  client: Client,
  selection: { readonly prefix?: string },
  mqttClients: ReturnType<typeof diagnoseClients>,
) {
  const { readable, damaged } = damageList();
  const owners = await partitionOwners(client);
  const streams = await loadEach(await collect(client.streams(selection)), undefined, ({ name }) =>
    readable(client.stream(name).describe(), name, 'stream'),
  );
  const all = await collect(client.queues());
  const selected = all.filter(({ name }) => name.startsWith(selection.prefix ?? ''));
  const queues = await loadEach(selected, undefined, ({ name }) =>
    readable(client.queue(name).describe(), name, 'queue'),
  );
  const groups = new Map<string, { source: string; info: GroupInfo }>();
  const pairs = streams.flatMap(({ name: stream, groups: names }) =>
    names.map((name) => ({ stream, name })),
  );
  await loadEach(pairs, undefined, async ({ stream, name }) => {
    const superStream = owners.get(stream);
    if (superStream && groups.has(JSON.stringify([superStream, name]))) return;
    // A partition can also have a group of its own.
    const shared =
      superStream &&
      (await readable(client.group({ superStream, name }).info(), `${superStream}/${name}`));
    const info =
      shared || (await readable(client.group({ stream, name }).info(), `${stream}/${name}`));
    const source = shared ? superStream : stream;
    if (info) groups.set(JSON.stringify([source, name]), { source, info });
  });
  const parked = await deadLetterQueues(
    client,
    all,
    [...groups.values()].map(({ info }) => info),
  );
  const work = [
    ...damaged.values(),
    ...mqttClients
      .filter(({ name }) => name.startsWith(selection.prefix ?? ''))
      .map(({ name, findings }) => ({ name, kind: 'MQTT client', ...verdict(findings) })),
    ...streams.flatMap(streamRows),
    ...[...groups.values()].map(({ source, info }) => groupRow(source, info)),
    ...queues.map((queue) => queueRow(queue, parked.has(queue.name))),
  ].sort(
    (a, b) => STATES.indexOf(b.state) - STATES.indexOf(a.state) || a.name.localeCompare(b.name),
  );
  const sum = (field: 'messages' | 'bytes') =>
    streams.reduce((total, one) => total + one[field], 0);
  const totals = {
    streams: streams.length,
    messages: sum('messages'),
    bytes: sum('bytes'),
    queues: queues.length,
  };
  return { totals, work };
}
