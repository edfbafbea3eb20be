/** Group members at full speed. Each round settles the previous claim and receives the next. */
import { encodeRequest, type RawConnection } from '../support/http/raw-connection.ts';

const TYPE = 'application/json';

export interface Work {
  /** The number of rounds that delivered messages. */
  readonly turns: number;
  readonly messages: number;
  readonly seconds: number;
}

export interface Workers {
  readonly connections: readonly RawConnection[];
  /** The group's path, starting with `/v1`. */
  readonly path: string;
  /** The maximum number of messages per claim. */
  readonly max: number;
  /** The run ends after this time, or when no messages are left. */
  readonly seconds: number;
  /** Whether a round settles and receives in one request instead of two. */
  readonly together: boolean;
}

interface Answer {
  readonly claim: string | null;
  readonly messages: readonly unknown[];
}

export async function work(workers: Workers): Promise<Work> {
  const startMs = performance.now();
  const endMs = startMs + workers.seconds * 1_000;
  const done = await Promise.all(
    workers.connections.map((connection, index) =>
      workAlone(connection, { ...workers, member: `member-${index}`, endMs }),
    ),
  );
  return {
    turns: done.reduce((sum, { turns }) => sum + turns, 0),
    messages: done.reduce((sum, { messages }) => sum + messages, 0),
    seconds: (performance.now() - startMs) / 1_000,
  };
}

async function workAlone(
  connection: RawConnection,
  {
    path,
    max,
    together,
    member,
    endMs,
  }: Workers & { readonly member: string; readonly endMs: number },
) {
  let [turns, messages] = [0, 0];
  let claim: string | null = null;
  do {
    const settle: object = claim === null ? {} : { settle: { claim } };
    if (!together && claim !== null) await post(connection, `${path}/ack`, { claim });
    const body = together ? { member, max, ...settle } : { member, max };
    const answer: Answer = await post(connection, `${path}/receive`, body);
    claim = answer.claim;
    if (claim !== null) turns++;
    messages += answer.messages.length;
  } while (claim !== null && performance.now() < endMs);
  if (claim !== null) await post(connection, `${path}/ack`, { claim });
  return { turns, messages };
}

async function post(connection: RawConnection, path: string, body: object): Promise<Answer> {
  const answer = await connection.send(
    encodeRequest({
      method: 'POST',
      path,
      contentType: TYPE,
      body: Buffer.from(JSON.stringify(body)),
    }),
  );
  return JSON.parse(answer.body.toString());
}
