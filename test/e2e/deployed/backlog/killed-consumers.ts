/**
 * Consumers on default settings, which log each event and kill their process once. As a program it runs the worker or
 * the reader that its argument names, and as a bundle it is a function's handler.
 */
import { appendFileSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../../../lib/client/connect.ts';
import { signedFetch } from '../../../../lib/client/lambda.ts';

const { FOLDER, KILL_AT, AWS_ACCESS_KEY_ID } = process.env;
const stream = connect(AWS_ACCESS_KEY_ID ? { fetch: signedFetch() } : {}).stream('backlog');

function recorder(name: string) {
  const ticket = join(FOLDER, `${name}.ticket`);
  return ({ offset }) => {
    if (offset === Number(KILL_AT) && existsSync(ticket)) {
      rmSync(ticket);
      process.kill(process.pid, 'SIGKILL');
    }
    appendFileSync(join(FOLDER, `${name}.log`), `${offset}\n`);
  };
}

export const handler = stream.handler(recorder('push'));

async function consume(): Promise<void> {
  const record = recorder('consume');
  for await (const page of stream.consume({ name: 'reader' }))
    for (const message of page.messages) record(message);
}

if (process.argv[2] === 'work') void stream.group('workers').work(recorder('work'));
if (process.argv[2] === 'consume') void consume();
