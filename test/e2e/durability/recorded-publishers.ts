/** Publishers that record their requests and responses across server kills, for comparison with the final log. */

export interface Sent {
  readonly bodies: readonly string[];
  /** The acknowledged offset. Absent while the outcome is unknown. */
  start?: number;
  /** Set once an attempt has ended without a response. */
  wasInterrupted?: true;
}

export interface PublisherLog {
  readonly name: string;
  readonly isNamed: boolean;
  readonly sent: Sent[];
}

export interface Publishers {
  readonly logs: readonly PublisherLog[];
  inFlight(): number;
  answered(): number;
  /** Resolves when the in-flight requests have finished or failed. */
  stop(): Promise<void>;
}

const NAMED = 3;
const UNNAMED = 5;
/** Faster retries would take CPU time from the restarting server. */
export const RETRY_MS = 50;
const MESSAGES_MAX = 7;

export interface PublisherOptions {
  /** Pads each body to this size. */
  readonly bodyBytes?: number;
}

export function startPublishers(
  url: () => string,
  { bodyBytes = 0 }: PublisherOptions = {},
): Publishers {
  const counts = { inFlight: 0, answered: 0 };
  let isStopping = false;
  const logs = Array.from({ length: NAMED + UNNAMED }, (_, index): PublisherLog => {
    const isNamed = index < NAMED;
    return { name: `${isNamed ? 'named' : 'plain'}-${index}`, isNamed, sent: [] };
  });

  async function post(query: string, bodies: readonly string[]): Promise<number | undefined> {
    counts.inFlight++;
    try {
      const response = await fetch(`${url()}/messages${query}`, {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson' },
        body: bodies.map((body) => JSON.stringify(body)).join('\n'),
      });
      const answer: { start: number } = JSON.parse(await response.text());
      if (response.status !== 200) throw new Error(`answered ${JSON.stringify(answer)}`);
      counts.answered++;
      return answer.start;
    } catch (error) {
      // A connection error leaves the outcome unknown. An error response fails the test.
      if (error instanceof TypeError || error instanceof SyntaxError) return undefined;
      throw error;
    } finally {
      counts.inFlight--;
    }
  }

  async function publish(log: PublisherLog): Promise<void> {
    let nextId = 0;
    for (let request = 0; !isStopping; request++) {
      const count = 1 + (request % MESSAGES_MAX);
      const bodies = Array.from({ length: count }, (_, index) =>
        `${log.name}/${request}/${index}/`.padEnd(bodyBytes, String(request)),
      );
      const sent: Sent = { bodies };
      log.sent.push(sent);
      const query = log.isNamed ? `?publisher=${log.name}&publishing_id=${nextId}` : '';
      nextId += count;
      // Named publishers retry until they get a response.
      do {
        const start = await post(query, bodies);
        if (start !== undefined) sent.start = start;
        else {
          sent.wasInterrupted = true;
          await pause(RETRY_MS);
        }
      } while (log.isNamed && sent.start === undefined);
    }
  }

  const running = Promise.all(logs.map(publish));
  return {
    logs,
    inFlight: () => counts.inFlight,
    answered: () => counts.answered,
    async stop() {
      isStopping = true;
      await running;
    },
  };
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
