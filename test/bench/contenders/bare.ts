/** Minimal servers that show the HTTP ceiling of this machine, with and without a sync. */
import { fileURLToPath } from 'node:url';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import type { Contender, Lanes } from '../contender.ts';
import { openFollowers } from '../event-followers.ts';
import { SMALL } from '../messages.ts';

const ENTRY = fileURLToPath(new URL('../bare-server.ts', import.meta.url));

const KINDS = {
  plain: { name: 'bare node:http', flags: [] },
  full: { name: 'bare node:http, synced file, full response', flags: ['--sync', '--full'] },
  synced: { name: 'bare node:http, synced file', flags: ['--sync'] },
};

export async function startBare(
  folder: string,
  { under, kind }: { readonly under: readonly string[]; readonly kind: keyof typeof KINDS },
): Promise<Omit<Contender, 'batchForms' | 'batches' | 'readForms' | 'read'>> {
  const server = await startServerProcess({
    data: folder,
    entry: ENTRY,
    under,
    flags: KINDS[kind].flags,
  });
  return {
    name: KINDS[kind].name,
    durability: kind === 'plain' ? 'stores nothing' : 'synced before the response',
    pid: server.pid,
    singles: async (lanes): Promise<Lanes> => {
      const request = publish(SMALL);
      const open = Array.from({ length: lanes }, () => RawConnection.open(server.port));
      const connections = await Promise.all(open);
      return {
        messages: 1,
        senders: connections.map((connection) => () => connection.send(request)),
        close: () => {
          for (const connection of connections) connection.close();
        },
      };
    },
    follow: (followers, heard) => openFollowers({ port: server.port, followers, heard }),
    publisher: async () => {
      const connection = await RawConnection.open(server.port);
      return { send: (body) => connection.send(publish(body)), close: () => connection.close() };
    },
    end: () => server.end(),
  };
}

function publish(body: Uint8Array): Buffer {
  return encodeRequest({ method: 'POST', path: '/', contentType: 'text/plain', body });
}
