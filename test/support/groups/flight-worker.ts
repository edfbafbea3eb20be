/**
 * A worker of `flights-behind-limit.ts`, in a process that the test can kill. It appends each event that it handles to
 * a file. Its argument is JSON with the `url`, the `group`, that `file`, and the options of `signedFetch` as `signing`.
 */
import { appendFileSync, existsSync } from 'node:fs';
import process from 'node:process';
import { signedFetch } from '../../../lib/client/aws.ts';
import { connect, Nack } from '../../../lib/client/connect.ts';

const { url, group, file, signing } = JSON.parse(process.argv[2]);
const varve = connect({ url, ...(signing && { fetch: signedFetch(signing) }), onWarning() {} });

function handle(message) {
  const { id, fault } = message.json();
  const isFirstTry = message.attempt === 1 && message.delays === 0;
  if (fault === 'fails' && isFirstTry) throw new Error('the database is down');
  if (fault === 'waits' && isFirstTry) throw new Nack('rate limited', { delay: '1s' });
  if (fault === 'dies' && !existsSync(`${file}.fixed-${id}`))
    throw new Nack('unknown airport', { terminal: true });
  appendFileSync(file, `${id}\n`);
}

await varve
  .stream('flights')
  .group(group)
  .work(handle, { concurrency: 8, onFailure() {}, onGap() {} });
