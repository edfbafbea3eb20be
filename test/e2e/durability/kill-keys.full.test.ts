/** Kills a server between publishes with idempotency keys and their retries. Each message is stored once (SPEC M9). */
import { expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { pause } from './recorded-publishers.ts';

const KILLS = IS_FULL ? 20 : 5;
const LANES = 8;
const ACCEPTED_PER_LIFE = 300;

test('M9 M12: a key is as durable as its message', { timeout: 240_000 }, async () => {
  using folder = temporaryFolder();
  let server = await startServerProcess({ data: folder.path });
  const retry = { attempts: 10_000, firstMs: 20, maxMs: 20 };
  // With its own `fetch`, each call is one request.
  const varve = connect({ url: server.url, retry, fetch: (...request) => fetch(...request) });
  const stream = varve.stream('s');
  const accepted = [];
  let storedBeforeKill = 0;
  let isEnding = false;

  /** Even lanes give each message a key, and odd ones the request. */
  function send(lane, texts) {
    return lane % 2 === 0
      ? stream.publish(texts.map((text) => ({ text, idempotencyKey: text })))
      : stream.publish(
          texts.map((text) => ({ text })),
          { idempotencyKey: texts[0] },
        );
  }

  async function publishOn(lane) {
    for (let request = 0; !isEnding; request++) {
      const texts = [0, 1, 2].map((index) => `${lane}-${request}-${index}`);
      const { duplicates } = await send(lane, texts);
      if (duplicates > 0) storedBeforeKill++;
      accepted.push({ lane, texts });
    }
  }

  try {
    await stream.declare();
    const publishing = Promise.all(Array.from({ length: LANES }, (_, lane) => publishOn(lane)));
    for (let kill = 0; kill < KILLS || storedBeforeKill === 0; kill++) {
      const goal = accepted.length + ACCEPTED_PER_LIFE;
      while (accepted.length < goal) await Promise.race([pause(3), publishing]);
      await server.end('SIGKILL');
      server = await startServerProcess({ data: folder.path, port: server.port });
    }
    isEnding = true;
    await publishing;
    for (const { lane, texts } of accepted)
      expect(await send(lane, texts)).toMatchObject({ stored: 0, duplicates: 3 });

    const stored = await Array.fromAsync(stream.read(), (message) => message.text());
    expect(stored.toSorted()).toEqual(accepted.flatMap(({ texts }) => texts).toSorted());
  } finally {
    isEnding = true;
    await server.end('SIGTERM');
  }
});
