/** Stand-ins for S3, DynamoDB, Lambda, Parameter Store and a Function URL, over TLS on the loopback interface. */
import { execFileSync } from 'node:child_process';
import { constants } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemoryTable } from '../../simulation/memory-table.ts';
import { createDynamoProtocol } from './dynamo-protocol.ts';
import { S3Protocol } from './s3-protocol.ts';

type Service = 's3' | 'dynamodb' | 'lambda' | 'ssm' | 'url';

export interface Reply {
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly body?: Uint8Array | string;
}

export interface Call {
  readonly service: Service;
  readonly operation: string;
  readonly request: IncomingMessage;
  readonly body: Buffer;
  reply?: Reply;
}

/** A root, an intermediate and a leaf, so that a handshake verifies two signatures of the chain. */
function issueCertificates(cwd: string): { key: string; cert: string } {
  const issue = (name: string, more = '') => {
    const own = `-subj /CN=${name} -keyout ${name}.key -out ${name}.pem`;
    const command = `req -x509 -newkey rsa:2048 -nodes -days 2 ${own} ${more}`;
    execFileSync('openssl', command.trim().split(' '), { cwd, stdio: 'ignore' });
  };
  issue('root');
  issue('middle', '-CA root.pem -CAkey root.key');
  issue('leaf', '-CA middle.pem -CAkey middle.key -addext subjectAltName=IP:127.0.0.1');
  const read = (name: string) => readFileSync(join(cwd, name), 'utf8');
  return { key: read('leaf.key'), cert: read('leaf.pem') + read('middle.pem') };
}

function operationOf(service: Service, { method, headers }: IncomingMessage): string {
  if (service === 's3') return method === 'PUT' ? 'PutObject' : 'GetObject';
  if (service === 'lambda') return String(headers['x-amz-invocation-type']);
  return String(headers['x-amz-target']).split('.')[1] ?? '';
}

export class StandIns {
  readonly urls = {} as Record<Service, string>;
  readonly rootCertificate: string;
  readonly calls: Call[] = [];
  connections = 0;
  s3DelayMs = 1;
  /** Sees each call first, and can reply to it. */
  intercept: ((call: Call) => Promise<Reply | undefined> | Reply | undefined) | undefined;
  /** How far the clocks of the services and of new instances are ahead of this process's. */
  aheadMs = 0;
  readonly tables = new Map<string, MemoryTable>();
  readonly s3 = new S3Protocol();
  readonly #dynamodb = createDynamoProtocol(this.tables);
  readonly #servers: Server[] = [];

  static async start(folder: string): Promise<StandIns> {
    const standIns = new StandIns(folder);
    const certificates = issueCertificates(folder);
    for (const service of ['s3', 'dynamodb', 'lambda', 'ssm', 'url'] as const)
      await standIns.#listen(service, certificates);
    return standIns;
  }

  private constructor(folder: string) {
    this.rootCertificate = join(folder, 'root.pem');
  }

  dropConnections(): void {
    for (const server of this.#servers) server.closeAllConnections();
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  async #listen(service: Service, certificates: object): Promise<void> {
    // No session is resumed, which is the dearer case.
    const secureOptions = constants.SSL_OP_NO_TICKET;
    const server = createServer(
      { ...certificates, secureOptions, keepAliveTimeout: 0 },
      (request, response) => void this.#serve(service, request, response),
    );
    // S3 is reported to close a connection after 100 requests.
    if (service === 's3') server.maxRequestsPerSocket = 100;
    server.on('secureConnection', () => this.connections++);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    this.urls[service] = `https://127.0.0.1:${server.address().port}`;
    this.#servers.push(server);
  }

  async #serve(service: Service, request: IncomingMessage, response: ServerResponse) {
    // A hedged request can be cancelled.
    const sent = await buffer(request).catch(() => undefined);
    if (sent === undefined) return;
    const call: Call = { service, operation: operationOf(service, request), request, body: sent };
    this.calls.push(call);
    call.reply = (await this.intercept?.(call)) ?? (await this.#apply(call));
    await sleep(service === 's3' ? this.s3DelayMs : 1);
    const { status = 200, headers, body = '' } = call.reply;
    const usual = {
      date: new Date(Date.now() + this.aheadMs).toUTCString(),
      'x-amzn-requestid': 'R'.repeat(52),
      'content-length': Buffer.byteLength(body),
    };
    response.writeHead(status, { ...headers, ...usual }).end(body);
  }

  async #apply(call: Call): Promise<Reply> {
    const { service, operation, body } = call;
    if (service === 'dynamodb') return await this.#dynamodb(operation, String(body));
    if (service === 's3') return this.s3.apply(call);
    if (service === 'ssm') return { body: '{"Parameter":{"Value":"write:*/*"}}' };
    return operation === 'Event' ? { status: 202 } : { body: '{"batchItemFailures":[]}' };
  }
}
