/** The last release, taken from the Git history, shares a table with this build. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { runScript } from '../../support/run-script.ts';
import { startServerProcess } from '../../support/server-process.ts';
import {
  isUnavailable,
  LAST_RELEASE,
  serverEntryIn,
  unpackRelease,
} from '../../upgrade/released-build.ts';

/** More than a group's root holds, so that claims go to lanes. */
const MEMBERS = 70;
/** More than a page of parked rows. */
const RETRIES = 40;
const RETENTION = { max_length: 1, segment_max_bytes: 4_096 };
const LONG_LEASE = { lease: '10m', backoff: { base: 0 } };

const range = (count) => Array.from({ length: count }, (_, n) => n);
const eventually = (read) => expect.poll(read, { timeout: 30_000, interval: 100 });

describe.skipIf(isUnavailable(LAST_RELEASE))('beside the last release', testBeside);

function testBeside() {
  let [folder, store, older, newer] = [null, null, null, null];

  function start(root) {
    const { bucket, table } = store;
    return startServerProcess({
      data: '',
      entry: serverEntryIn(root),
      flags:
        `--store aws --bucket ${bucket} --table ${table} --linger 0ms --maintain-every 4s`.split(
          ' ',
        ),
      environment: EMULATOR_ENVIRONMENT,
    });
  }

  async function call({ url }, request, body) {
    const [method, path] = request.split(' ');
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url}/v1/${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${request}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  }

  /** Receives and acknowledges until `count` messages have arrived, alternating between the servers. */
  async function drain(servers, path, count) {
    const texts = [];
    for (let turn = 0; turn < 30 && texts.length < count; turn++) {
      const [one, other] = [
        servers.at(turn % servers.length),
        servers.at(-1 - (turn % servers.length)),
      ];
      const { claim, messages } = await call(one, `POST ${path}/receive`, {
        member: 'd',
        max: 4,
        wait: 1,
      });
      if (messages.length > 0) await call(other, `POST ${path}/ack`, { claim });
      texts.push(...messages.map(({ text }) => text));
    }
    return texts.sort();
  }

  /**
   * Leaves claims in lanes, retries, released and delayed messages, and a requeued and a dead-lettered one. Each step
   * goes to the next server. Returns a function that expects exactly these to be delivered.
   */
  async function leaveWork(servers, name) {
    let turn = 0;
    const next = (request, body) => call(servers[turn++ % servers.length], request, body);
    const [stream, queue, dead] = [`streams/${name}`, `queues/${name}-q`, `queues/${name}-dead`];
    const group = `${stream}/groups/g`;
    await next(`PUT ${stream}`, RETENTION);
    await next(`PUT ${group}`, LONG_LEASE);
    await next(`PATCH ${group}`, { max_attempts: 9 });
    for (const batch of range(MEMBERS / 10)) {
      const messages = range(10).map((n) => ({ text: `${10 * batch + n}`, key: 'k'.repeat(250) }));
      await next(`POST ${stream}/messages`, { messages });
    }
    const claims = [];
    for (const n of range(MEMBERS))
      claims.push(await next(`POST ${group}/receive`, { member: `m${n}`, max: 1 }));
    turn++;
    for (const { claim } of claims.slice(0, 64)) await next(`POST ${group}/ack`, { claim });
    for (const { claim } of claims.slice(64, 66)) await next(`POST ${group}/nack`, { claim });
    await next(`POST ${stream}/messages`, { messages: [{ text: 'delayed', delay_ms: 1_000 }] });
    await next(`PUT ${dead}`);
    await next(`PUT ${queue}`, {
      dead_letter_exchange: '',
      dead_letter_routing_key: `${name}-dead`,
    });
    await next(`POST ${queue}/messages`, { messages: [{ text: 'requeued' }, { text: 'dead' }] });
    const { claim } = await next(`POST ${queue}/receive`, { max: 2 });
    await next(`POST ${queue}/nack`, { claim, offsets: [0] });
    await next(`POST ${queue}/nack`, { claim, offsets: [1], requeue: false });

    return async (remaining) => {
      const first = async () => (await call(remaining[0], `GET ${stream}`)).first;
      await eventually(first).toBeGreaterThan(0);
      for (const n of range(MEMBERS).slice(66))
        await call(remaining.at(n % remaining.length), `DELETE ${group}/members/m${n}`);
      const unfinished = claims.slice(64).map(({ messages }) => messages[0].text);
      expect(await drain(remaining, group, 7)).toEqual([...unfinished, 'delayed'].sort());
      expect(await drain(remaining, queue, 1)).toEqual(['requeued']);
      expect(await drain(remaining, dead, 1)).toEqual(['dead']);
      for (const server of remaining)
        expect(await call(server, `GET ${group}`)).toMatchObject({
          committed: MEMBERS + 1,
          dead: 0,
        });
    };
  }

  /** Fails the messages of two keys singly, through each server in turn. Returns a function that expects each retry once. */
  async function leaveRetries(servers, name) {
    const queue = `queues/${name}-fair`;
    await call(servers[0], `PUT ${queue}`, { fairness: 'key', backoff: { base: '1h', cap: '1h' } });
    const messages = range(RETRIES).map((n) => ({ text: `${n}`, key: n % 4 ? 'a' : 'b' }));
    await call(servers[0], `POST ${queue}/messages`, { messages });
    const { claim } = await call(servers[0], `POST ${queue}/receive`, { max: RETRIES });
    for (const n of range(RETRIES))
      await call(servers[n % servers.length], `POST ${queue}/nack`, {
        claim,
        offsets: [n],
        reason: `e${n}`,
      });

    return async (remaining) => {
      for (const server of remaining)
        expect(await call(server, `GET ${queue}`)).toMatchObject({ retrying: RETRIES });
      await connect({ url: remaining[0].url }).queue(`${name}-fair`).retry();
      expect(await drain(remaining, queue, RETRIES)).toEqual(
        messages.map(({ text }) => text).sort(),
      );
      expect(await call(remaining[0], `GET ${queue}`)).toMatchObject({ depth: 0 });
    };
  }

  const audit = (...flags) =>
    runScript(
      [
        'lib/cli/varve.ts',
        'audit',
        '--store=aws',
        '--table',
        store.table,
        '--bucket',
        store.bucket,
        ...flags,
      ],
      {
        ...EMULATOR_ENVIRONMENT,
        AWS_ENDPOINT_URL: process.env['AWS_ENDPOINT_URL'],
      },
    ).result;
  /** Publishes each value to a small and a large cache, alternating between the servers. Returns how many were stored. */
  async function storeValues(servers, values) {
    let stored = 0;
    for (const size of [100, 1_000]) {
      await call(servers[0], `PUT streams/cache-${size}`, {
        deduplication: { header: 'id', cache_size: size },
      });
      for (const [turn, id] of values.entries()) {
        const messages = [{ text: '', headers: { id } }];
        stored += (
          await call(servers[turn % servers.length], `POST streams/cache-${size}/messages`, {
            messages,
          })
        ).stored;
      }
    }
    return stored;
  }
  const publishKey = (server, key) =>
    call(server, 'POST streams/cache-100/messages', {
      messages: [{ text: '', idempotency_key: key }],
    });

  beforeAll(async () => {
    [folder, store] = [unpackRelease(LAST_RELEASE), await createAwsStore()];
    older = await start(folder.path);
    newer = await start(ROOT);
  }, 120_000);

  afterAll(async () => {
    await Promise.all([older?.end(), newer?.end()]);
    await store.drop();
    folder[Symbol.dispose]();
  });

  test('U1: both builds share the work', async () => {
    const finish = await leaveWork([newer, older], 'shared');
    await finish([older, newer]);

    expect(older.errors() + newer.errors()).not.toContain('"level":"error"');
  });

  test('U1 M5: both builds see the deduplication values and idempotency keys of the other', async () => {
    expect(await storeValues([older, newer], [1, 2, 3, 4])).toBe(8);
    expect(await storeValues([newer, older], [1, 2, 3, 4])).toBe(0);
    for (const [one, other] of [
      [older, newer],
      [newer, older],
    ]) {
      expect(await publishKey(one, one.url)).toMatchObject({ stored: 1 });
      expect(await publishKey(other, one.url)).toMatchObject({ stored: 0 });
    }
  });

  test('U1 M16: the digest of a key is kept in the journal and in its item, beside the older build', async () => {
    const publish = (server, key, text) =>
      call(server, 'POST streams/digests/messages?create=true', {
        messages: [{ text, idempotency_key: key }],
      });
    for (const key of range(40)) await publish(newer, key, 'first');

    for (const key of [0, 39]) {
      for (const server of [older, newer])
        expect(await publish(server, key, 'first')).toMatchObject({ duplicates: 1 });
      await expect(publish(newer, key, 'second')).rejects.toThrow('idempotency_key_reused');
    }
  });

  test('U1 K16: each build serves the retries that the other left for keys', async () => {
    await (await leaveRetries([newer, older], 'mixed'))([older, newer]);
    await (await leaveRetries([newer], 'newer'))([older]);
  });

  test('U1: each build accepts the settings that the other describes', async () => {
    for (const path of ['streams/echo', 'streams/echo/groups/g', 'queues/echo-q']) {
      await call(newer, `PUT ${path}`);
      const { settings } = await call(newer, `GET ${path}`);
      const { settings: echoed } = await call(older, `PUT ${path}`, settings);
      // The older build shows an unset limit as its default, and declaring that sets it (S53).
      const shown = {
        ...settings,
        ...(settings.max_in_flight === null && { max_in_flight: 1_000 }),
      };
      expect(echoed).toMatchObject(shown);
      expect((await call(newer, `PUT ${path}`, echoed)).settings).toEqual(shown);
    }
  });

  test('U1: a counted drop leaves the group usable', async () => {
    const [stream, group] = ['streams/dropping', 'streams/dropping/groups/g'];
    const publish = (text) =>
      call(newer, `POST ${stream}/messages?create=true`, { messages: [{ text }] });
    await publish('dropped');
    await call(newer, `PUT ${group}`, { backoff: { base: 0 } });
    const { claim } = await call(older, `POST ${group}/receive`, { member: 'd' });
    await call(older, `POST ${group}/nack`, { claim });
    await publish('kept');
    await call(newer, `POST ${stream}/trim`, { before: 1 });
    expect(await drain([newer], group, 1)).toEqual(['kept']);
    await publish('later');

    expect(await drain([older], group, 1)).toEqual(['later']);
    expect(await call(newer, `GET ${group}`)).toMatchObject({ dropped: 1 });
  });

  test('U1: this client redrives through the older server', async () => {
    const queue = connect({ url: older.url }).queue('shared-dead');
    await queue.publish({ text: 'again' });

    expect(await queue.redrive({ to: 'shared-q', waitMs: 1_000 })).toMatchObject({ redriven: 1 });
  });

  test('U1: after a rollback, the older build finishes what the newer one left', async () => {
    await older.end('SIGTERM');
    const finish = await leaveWork([newer], 'rollback');
    await newer.end();
    older = await start(folder.path);
    await finish([older]);

    expect(older.errors()).not.toContain('"level":"error"');
    newer = await start(ROOT);
  });

  test('U1 FD9: after a repair, both builds settle the claims of the other', async () => {
    await call(older, 'PUT streams/restored', RETENTION);
    await call(older, 'PUT streams/restored/groups/g', LONG_LEASE);
    await Promise.all([older.end('SIGTERM'), newer.end('SIGTERM')]);
    expect(await audit('--repair')).toMatchObject({ code: 0 });
    [older, newer] = await Promise.all([start(folder.path), start(ROOT)]);

    const finish = await leaveWork([newer, older], 'restored');
    await finish([older, newer]);
    expect(older.errors() + newer.errors()).not.toContain('"level":"error"');
  });

  test('U1 O23: after a repair, each build resumes the readers of the other', async () => {
    const url = (server) => `${server.url}/v1/streams/restored/messages?as=sse&from=-2&limit=1`;
    for (const [one, other] of [
      [older, newer],
      [newer, older],
    ]) {
      const [, id] = /^id: (.+)$/m.exec(await (await fetch(url(one))).text());
      const resumed = await fetch(url(other), { headers: { 'last-event-id': id } });
      expect(resumed.status).toBe(200);
      expect(await resumed.text()).not.toContain('event: restored');
    }
    const read = async (server, sourceId) => {
      const stream = connect({ url: server.url }).stream('restored');
      return (await Array.fromAsync(stream.read({ from: MEMBERS, sourceId })))[0];
    };
    const { sourceId } = await read(newer);
    expect(await read(older, sourceId)).toMatchObject({
      offset: MEMBERS,
      sourceId,
    });
  });

  test('U1 C14 C15: a consumer keeps its key through both builds, until a seek on either', async () => {
    const [old, current] = [older, newer].map(({ url }) => connect({ url }));
    const consumer = { stream: 'selected', name: 'c' };
    const publish = () =>
      old.stream('selected').publish(
        [...'ab'].map((key) => ({ key, text: key })),
        { create: true },
      );
    const consume = (client, key) =>
      Array.fromAsync(
        client.consume({ ...consumer, key, stopWhenIdle: true }),
        ({ count }) => count,
      );

    for (const client of [current, old, current]) {
      await publish();
      expect(await consume(client, 'a')).toEqual([1]);
      await expect(consume(current, 'b')).rejects.toMatchObject({ code: 'selection_mismatch' });
    }
    await old.consumer(consumer).set(0);
    const unaware = connect({ url: newer.url }).consumer(consumer);
    await expect(unaware.ack(5)).rejects.toMatchObject({ code: 'cursor_required' });
    expect(await consume(current, 'b')).toEqual([3]);
  });

  test('U1 O30 C14: after a repair, a time purges nothing, and a commit needs its source', async () => {
    const varve = connect({ url: newer.url });
    const [stream, queue] = [varve.stream('repaired'), varve.queue('timed')];
    await queue.declare();
    await queue.publish({ text: 'today' });
    await stream.publish({ text: 'a' }, { create: true });
    const [{ cursor }] = await Array.fromAsync(stream.pages());
    await Promise.all([older.end('SIGTERM'), newer.end('SIGTERM')]);
    expect(await audit('--repair')).toMatchObject({ code: 0 });
    [older, newer] = await Promise.all([start(folder.path), start(ROOT)]);

    const client = connect({ url: newer.url });
    const consumer = client.consumer({ stream: 'repaired', name: 'c' });
    await expect(client.queue('timed').purge({ before: Date.now() })).rejects.toThrow('a time');
    await expect(consumer.ack(0)).rejects.toMatchObject({ code: 'cursor_required' });
    expect(await consumer.ack(cursor)).toBe(1);
  });

  test('U1: the audit finds nothing wrong with what both builds wrote', async () => {
    await Promise.all([older.end('SIGTERM'), newer.end('SIGTERM')]);

    expect(await audit()).toEqual({ code: 0, output: expect.stringContaining(' 0 dangling') });
  });
}
