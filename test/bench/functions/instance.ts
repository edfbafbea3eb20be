/** Starts a built function as Lambda does, and records the CPU time of its init and of each invocation. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { connect } from '../../../lib/client/connect.ts';
import { memoryOf } from '../memory.ts';
import type { Call, StandIns } from './stand-ins.ts';

const SESSION_TOKEN = 't'.repeat(1_000);
const PRELUDE_END = Buffer.alloc(8);
const ORIGIN = 'https://varve.test';
/** What a Function URL passes on besides the client's own headers. */
const USUAL_HEADERS = {
  host: 'varve.test',
  accept: '*/*',
  'user-agent': 'node',
  'accept-encoding': 'br, gzip, deflate',
  'x-forwarded-proto': 'https',
  'x-forwarded-port': '443',
  'x-forwarded-for': '192.0.2.1',
  'x-amzn-trace-id': `Root=1-00000000-${'0'.repeat(24)}`,
  'x-amz-date': '20260101T000000Z',
  'x-amz-content-sha256': '0'.repeat(64),
  'x-amz-security-token': SESSION_TOKEN,
};

export interface InstanceOptions {
  readonly file: string;
  readonly table: string;
  readonly memoryMb?: number | undefined;
  readonly environment?: Record<string, string> | undefined;
}

export interface Invocation {
  readonly cpuMs: number;
  readonly calls: readonly Call[];
  readonly connections: number;
  /** Of push: the CPU time until it called its target. */
  untilCallMs?: number;
}

/** The flags with which Lambda starts Node. */
export function lambdaFlags(memoryMb: number): string[] {
  const youngMb = Math.floor(memoryMb / 10);
  return [
    `--max-semi-space-size=${Math.floor(youngMb / 2)}`,
    `--max-old-space-size=${memoryMb - youngMb}`,
  ];
}

function environmentOf({ urls, rootCertificate }: StandIns, table: string, memoryMb: number) {
  return {
    NODE_EXTRA_CA_CERTS: rootCertificate,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_REGION: 'us-east-1',
    AWS_EXECUTION_ENV: 'AWS_Lambda_nodejs26.x',
    AWS_LAMBDA_FUNCTION_NAME: 'bench',
    AWS_LAMBDA_FUNCTION_MEMORY_SIZE: String(memoryMb),
    AWS_LAMBDA_INITIALIZATION_TYPE: 'on-demand',
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_SESSION_TOKEN: SESSION_TOKEN,
    AWS_ENDPOINT_URL_S3: urls.s3,
    AWS_ENDPOINT_URL_DYNAMODB: urls.dynamodb,
    AWS_ENDPOINT_URL_LAMBDA: urls.lambda,
    VARVE_ROLES_ENDPOINT: urls.ssm,
    VARVE_URL: urls.url,
    VARVE_BUCKET: 'bucket',
    VARVE_TABLE: table,
    VARVE_DELIVER_FUNCTION: 'deliver',
    VARVE_PUSH_FUNCTION: 'push',
    VARVE_PUSH_FUNCTIONS: 'arn:aws:lambda:*:*:function:*',
  };
}

export class Instance {
  initMs = 0;
  readonly invocations: Invocation[] = [];
  readonly client = connect({
    url: ORIGIN,
    fetch: (url, init) => this.fetch(String(url), init),
    retry: { attempts: 1 },
  });
  readonly #standIns: StandIns;
  readonly #waiting = new Map<number, PromiseWithResolvers<{ cpuMs: number; nodeMs: number }>>();
  readonly #runtimeApi = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    this.#streamed = await buffer(request);
    response.writeHead(202).end();
  });
  #child!: ChildProcess;
  #streamed = Buffer.alloc(0);
  #lastId = 0;
  #usedMs = 0;

  static async start(standIns: StandIns, options: InstanceOptions): Promise<Instance> {
    const instance = new Instance(standIns);
    await instance.#start(options);
    return instance;
  }

  private constructor(standIns: StandIns) {
    this.#standIns = standIns;
  }

  /** The CPU time since the last invocation ended. */
  async peek(): Promise<number> {
    return (await this.#send(undefined)) - this.#usedMs;
  }

  async peakMib(): Promise<number> {
    return (await memoryOf(this.#child.pid)).peakMib;
  }

  async loseConnections(): Promise<void> {
    this.#standIns.dropConnections();
    // The instance needs two turns to see them close.
    await this.peek();
    await this.peek();
  }

  /** Counts from the end of the one before, which includes the work of background threads. */
  async invoke(event: object): Promise<void> {
    const { calls, connections } = this.#standIns;
    const callsBefore = calls.length;
    const usedMs = await this.#send(event);
    this.invocations.push({
      cpuMs: usedMs - this.#usedMs,
      calls: calls.slice(callsBefore),
      connections: this.#standIns.connections - connections,
    });
    this.#usedMs = usedMs;
  }

  async fetch(url: string, { method = 'GET', headers, body }: RequestInit = {}): Promise<Response> {
    const { pathname, search } = new URL(url, ORIGIN);
    const bytes = Buffer.from(body ?? '');
    await this.invoke({
      rawPath: pathname,
      rawQueryString: search.slice(1),
      headers: { ...USUAL_HEADERS, ...headers, 'content-length': String(bytes.length) },
      ...(bytes.length > 0 && { body: bytes.toString('base64') }),
      isBase64Encoded: true,
      requestContext: {
        domainName: USUAL_HEADERS.host,
        http: { method, sourceIp: '192.0.2.1' },
        authorizer: { iam: { userArn: 'arn:aws:sts::000000000000:assumed-role/checkout/session' } },
      },
    });
    const end = this.#streamed.indexOf(PRELUDE_END);
    const head = JSON.parse(String(this.#streamed.subarray(0, end)));
    const content = this.#streamed.subarray(end + PRELUDE_END.length);
    const init = { status: head.statusCode, headers: head.headers };
    return new Response(content.length > 0 ? content : null, init);
  }

  /** Takes a line such as `PUT /streams/a`, and throws unless the request succeeds. */
  async call(line: string, body?: object) {
    const [method, path] = line.split(' ');
    const headers = { 'content-type': 'application/json' };
    const sent = body && { body: JSON.stringify(body), headers };
    const response = await this.fetch(`/v1${path}`, { method, ...sent });
    const text = await response.text();
    if (!response.ok) throw new Error(`${line}: ${text}`);
    return text && JSON.parse(text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#child.connected) return;
    this.#child.disconnect();
    await once(this.#child, 'exit');
  }

  async #start({ file, table, memoryMb = 1_024, environment }: InstanceOptions): Promise<void> {
    await once(this.#runtimeApi.listen(0, '127.0.0.1'), 'listening');
    const { port } = this.#runtimeApi.address();
    this.#child = fork(
      new URL('runtime.mjs', import.meta.url),
      [file, port, this.#standIns.aheadMs],
      {
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
        execArgv: lambdaFlags(memoryMb),
        env: { ...environmentOf(this.#standIns, table, memoryMb), ...environment },
      },
    );
    this.#child.on('message', (reply) => this.#waiting.get(reply.id)?.resolve(reply));
    this.#child.on('exit', (code) => {
      this.#runtimeApi.close().closeAllConnections();
      for (const { reject } of this.#waiting.values()) reject(new Error(`${file} exited: ${code}`));
    });
    const { cpuMs, nodeMs } = await this.#replyTo(0);
    this.initMs = cpuMs - nodeMs;
    this.#usedMs = cpuMs;
  }

  async #send(event: object | undefined): Promise<number> {
    const id = ++this.#lastId;
    this.#child.send({ id, event });
    return (await this.#replyTo(id)).cpuMs;
  }

  #replyTo(id: number) {
    const reply = Promise.withResolvers<{ cpuMs: number; nodeMs: number }>();
    this.#waiting.set(id, reply);
    return reply.promise.finally(() => this.#waiting.delete(id));
  }
}
