import { describe, expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { Message } from '../../../lib/client/shared/message.ts';
import { inProcess } from '../../support/api-test.ts';
import { bodies, offsets } from '../../support/client/client-api.ts';
import { startCuttingProxy } from '../../support/client/cutting-proxy.ts';
import { listen } from '../../support/http/listen.ts';
import { createStream, numbered, publish } from '../../support/publish/publish-steps.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';

const localTest = inProcess('its hand on the clock');

const RETRY = { attempts: 200, firstMs: 1, maxMs: 5 };

describe('a follower', () => {
  localTest(
    'LR3: gets every message once and in order despite connection resets',
    async ({ api }) => {
      await createStream(api);
      await publish(api, numbered(100));
      await using server = await listen(api);
      const random = seededRandom(3);
      await using proxy = await startCuttingProxy({
        port: server.port,
        cutAfter: () => Math.floor(random() * 6_000),
      });
      const client = connect({ url: proxy.url, retry: RETRY, random });
      const seen: Message[] = [];
      for await (const message of client.follow({ stream: 's', from: 0, pageBytes: 100 })) {
        seen.push(message);
        // Publish only once the reader has caught up, so that it is live most of the time.
        if (seen.length % 100 === 0) await publish(api, numbered(100, seen.length));
        if (seen.length === 2_000) break;
      }

      expect(proxy.cuts()).toBeGreaterThan(20);
      expect(offsets(seen)).toEqual(range(0, 2_000));
      expect(bodies(seen)).toEqual(range(0, 2_000).map(String));
    },
  );
});
