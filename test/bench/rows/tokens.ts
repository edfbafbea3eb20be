/** Single publishes with and without credentials. Runs alternate, so that both see the same background load. */

import { writeFile } from 'node:fs/promises';
import { hashPassword } from '../../../lib/process/password-hash.ts';
import { RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { bearer, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { median, runLoad } from '../load.ts';

const LANES = 64;

const SCOPES = ['configure:*/single', 'write:*/single'];

export async function measureTokens(place, options) {
  const { authorization } = await bearer(SCOPES.join(' '));
  return await compare(place, options, {
    kind: 'token',
    environment: TOKEN_SETTINGS,
    authorization,
  });
}

export async function measurePasswords(place, options) {
  const environment = { VARVE_USERS: `${place.folder}/users.json` };
  const user = {
    name: 'bench',
    password_hash: await hashPassword('bench-password'),
    scopes: SCOPES,
  };
  await writeFile(environment.VARVE_USERS, JSON.stringify({ users: [user] }));
  const authorization = `Basic ${btoa('bench:bench-password')}`;
  return await compare(place, options, { kind: 'password', environment, authorization });
}

async function compare(
  { folder, under, entry },
  { runs, seconds },
  { kind, environment, authorization },
) {
  const open = await startServerProcess({ data: `${folder}/no-${kind}`, under, entry });
  const secured = await startServerProcess({
    data: `${folder}/${kind}`,
    under,
    entry,
    environment,
  });
  const header = `authorization: ${authorization}\r\n`;
  try {
    const rates = [];
    for (let run = 0; run < runs; run++) {
      // Any unlisted header selects the general path.
      rates.push({
        general: await rate(secured, `${header}x-other: 1\r\n`, seconds),
        open: await rate(open, '', seconds),
        secured: await rate(secured, header, seconds),
      });
    }
    return {
      'messages/s': median(rates.map((one) => one.secured)),
      [`of no ${kind}`]: median(rates.map((one) => one.secured / one.open)),
      'of the general path': median(rates.map((one) => one.secured / one.general)),
    };
  } finally {
    await Promise.all([open.end(), secured.end()]);
  }
}

async function rate({ port }, headers, seconds) {
  const request = Buffer.from(
    `POST /v1/streams/single/messages?create=true HTTP/1.1\r\nhost: 127.0.0.1\r\n${headers}content-length: 256\r\n\r\n${'x'.repeat(256)}`,
  );
  const connections = await Promise.all(
    Array.from({ length: LANES }, () => RawConnection.open(port)),
  );
  const senders = connections.map((connection) => () => connection.send(request));
  const { perSecond } = await runLoad({ senders, messages: 1 }, seconds);
  for (const connection of connections) connection.close();
  return perSecond;
}
