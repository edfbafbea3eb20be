/** A worker or a webhook receiver that is killed by the message `bad`. It prints each message that it finishes. */
import { createServer } from 'node:http';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { connect } from '../../lib/client/connect.ts';

const [role, url, port] = process.argv.slice(2);

async function handle(body: string): Promise<void> {
  await setTimeout(20);
  if (body === 'bad') process.kill(process.pid, 'SIGKILL');
  await setTimeout(30);
  process.stdout.write(`${body}\n`);
}

if (role === 'receiver') {
  const server = createServer(async (request, response) => {
    await handle(await text(request));
    response.end();
  });
  server.listen(Number(port), '127.0.0.1', () => process.send(server.address().port));
} else {
  const client = connect({ url });
  const source = role === 'queue' ? client.queue(role) : client.stream(role).group('g');
  await source.work((message) => handle(message.text()), { concurrency: 10 });
}
