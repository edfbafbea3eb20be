/** The Python programs of docs/http.md: their lint, their shared call(), the worker and the push receiver. */
import { writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { awsServiceOf, isAwsEndpoint } from '../../../lib/client/transport/hosts.ts';
import { pythonTool, run } from '../../../scripts/local/tools.ts';
import { startCuttingProxy } from '../../support/client/cutting-proxy.ts';
import { AWS, verifyingProxy } from '../../support/http/verifying-proxy.ts';
import { endpoint } from '../../support/push/calls.ts';
import {
  EXAMPLES,
  eventFile,
  handledBy,
  type PythonProcess,
  startPython,
  succeeded,
} from '../../support/python-examples.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { readSource } from '../../tidy/source-files.ts';
import { testAwsFunctions } from './aws-functions.ts';

/** The guide has the code of these, and links to the others. */
const SHOWN = ['producer.py', 'consumer.py'];
const PROGRAMS = [...SHOWN, 'worker.py', 'receiver.py', 'test_retention_and_delays.py'];
const PACKAGES = ['ruff==0.17.9', 'botocore==1.45.15', 'standardwebhooks==1.4.2'];
const EVENTUALLY = { timeout: 60_000 };
const SIGNING = { ...AWS, VARVE_SIGN: 'lambda' };

let server: ServerProcess;
let client: Client;
/** Selects the Python that has the packages. */
let PATH: string;

beforeAll(async () => {
  const mypy = await pythonTool({ name: 'mypy', version: '2.5.0', extras: PACKAGES });
  PATH = [dirname(mypy), process.env['PATH']].join(delimiter);
  const folder = temporaryFolder();
  server = await startServerProcess({ data: folder.path });
  client = connect({ url: server.url });
  return async () => {
    await server.end();
    folder[Symbol.dispose]();
  };
}, 300_000);

function python(args: readonly string[], env: NodeJS.ProcessEnv = {}): PythonProcess {
  return startPython(args, { PATH, VARVE_URL: server.url, ...env });
}

function script(code: string, env?: NodeJS.ProcessEnv): PythonProcess {
  return python(['-c', `from varve_http import *\n${code}`], env);
}

async function failure(program: PythonProcess): Promise<string> {
  expect(await program.exitCode).toBe(1);
  return program.errors();
}

/** Creates a stream with these events, and its group `g`. */
async function groupWith(
  stream: string,
  events: readonly object[],
): Promise<ReturnType<Client['group']>> {
  await client.stream(stream).publish(
    events.map((json) => ({ json })),
    { create: true },
  );
  const group = client.group({ stream, name: 'g' });
  await group.declare({ maxAttempts: 1 });
  return group;
}

test('the programs pass ruff and mypy', async () => {
  const check = (tool: string, ...flags: string[]): Promise<void> =>
    run(tool, [...flags, 'varve_http.py', ...PROGRAMS, 'aws/src'], {
      cwd: EXAMPLES,
      env: { PATH },
    });
  const ruff = [
    '--no-cache',
    '--config=src=[".", "aws/src"]',
    '--line-length=120',
    '--target-version=py314',
  ];

  await check('ruff', 'check', '--extend-select=E,F,B,I,UP,BLE', ...ruff);
  await check('ruff', 'format', '--diff', ...ruff);
  await check('mypy', '--strict', '--ignore-missing-imports', '--cache-dir=/dev/null');
});

describe('the functions of examples/aws', () => testAwsFunctions(python, () => client));

test.for(SHOWN)('the guide shows %s as it is', (name) => {
  const { text } = readSource(`examples/${name}`);
  const start = text.indexOf('\nimport ');
  const end = text.indexOf('\n\nif __name__');

  expect(readSource('docs/http.md').text).toContain(`\`\`\`python${text.slice(start, end)}\`\`\``);
});

test('the recipes for testing an application pass on a folder', async () => {
  const recipes = await succeeded(python(['test_retention_and_delays.py']));

  expect(recipes.errors()).toContain('Ran 3 tests');
});

test('the AWS SDK accepts the signatures of the producer, the consumer and the worker', async () => {
  const stream = 'eu/orders: Zoë';
  await groupWith(stream, [{ id: 1 }]);
  await using proxy = await verifyingProxy(server.url);
  const env = { ...SIGNING, VARVE_URL: `http://127.0.0.1:${proxy.address().port}/` };
  const consume = ['consumer.py', stream, 'Ada L+:/*~é', '--drain'];

  await succeeded(python(['producer.py', stream, eventFile([{ id: 2 }])], env));
  const consumer = await succeeded(python(consume, env));
  const worker = await succeeded(python(['worker.py', stream, 'g', '--drain'], env));

  expect(handledBy(consumer)).toEqual([{ id: 1 }, { id: 2 }]);
  expect(worker.lines()).toEqual(['shipped order 1', 'shipped order 2']);
  expect(await failure(python(consume, { ...env, AWS_SECRET_ACCESS_KEY: 'wrong' }))).toMatch(
    /^bad_gateway: 403/,
  );
});

/** Prints the headers of a request, instead of connecting. */
const STUBBED_CONNECTION = `class Connection:
    def __init__(self, host, timeout): pass
    def close(self): pass
    def request(self, method, target, data, headers):
        print(json.dumps({"wait": WAIT_SECONDS, **headers}))
        sys.exit()
http.client.HTTPConnection = http.client.HTTPSConnection = Connection`;
const FUNCTION_URL = 'https://id.lambda-url.us-east-2.on.aws/';
const UNSIGNED = { wait: 20, 'Content-Type': 'application/json' };

async function sentWith(env: NodeJS.ProcessEnv, code = 'call("GET", "/")'): Promise<object> {
  const program = script(`${STUBBED_CONNECTION}\n${code}`, {
    ...AWS,
    VARVE_URL: FUNCTION_URL,
    ...env,
  });
  return JSON.parse((await succeeded(program)).lines()[0]);
}

function signedFor(region: string, service: string): object {
  const Authorization = expect.stringContaining(`/${region}/${service}/aws4_request`);
  return { wait: 0, Authorization, 'X-Amz-Security-Token': AWS.AWS_SESSION_TOKEN };
}

test.for([
  [FUNCTION_URL, 'us-east-2'],
  ['https://ID.Lambda-URL.us-gov-west-1.on.aws:443/', 'us-gov-west-1'],
  ['https://id.execute-api.cn-north-1.amazonaws.com.cn/prod', 'cn-north-1'],
  ['https://id.lambda-url.cn-north-1.on.amazonwebservices.com.cn', 'cn-north-1'],
  ['http://id.lambda-url.us-east-2.on.aws/', undefined],
  ['https://mine.execute-api.s3.amazonaws.com', undefined],
  ['https://id.lambda-url.us-east-2.on.aws.example', undefined],
  ['https://varve.example/id.lambda-url.us-east-2.on.aws', undefined],
])('LR12: call() signs for %s only if the client does', async ([url, region]) => {
  const address = new URL(url);
  const sent = await sentWith({ VARVE_URL: url });

  expect(isAwsEndpoint(address)).toBe(region !== undefined);
  if (region) expect(sent).toMatchObject(signedFor(region, awsServiceOf(address.hostname)));
  else expect(sent).toEqual(UNSIGNED);
});

test('LR12: call() adds no signature to a token or an Authorization header, or without keys or botocore', async () => {
  using hidingBotocore = temporaryFolder();
  const withHeader = 'call("GET", "/", headers={"authorization": "Basic YTpi"})';
  const withoutBotocore = { PYTHONPATH: hidingBotocore.path };
  writeFileSync(
    join(hidingBotocore.path, 'sitecustomize.py'),
    'import sys; sys.modules["botocore"] = None',
  );

  expect(await sentWith({ VARVE_TOKEN: 't' })).toEqual({ ...UNSIGNED, Authorization: 'Bearer t' });
  expect(await sentWith({}, withHeader)).toEqual({
    ...UNSIGNED,
    wait: 0,
    authorization: 'Basic YTpi',
  });
  expect(await sentWith({ AWS_SECRET_ACCESS_KEY: '' })).toEqual(UNSIGNED);
  expect(await sentWith(withoutBotocore)).toEqual(UNSIGNED);
});

test('VARVE_SIGN chooses the service, with AWS_REGION, whatever the host and the token', async () => {
  expect(await sentWith({ VARVE_SIGN: 'execute-api', VARVE_TOKEN: 't' })).toMatchObject(
    signedFor(AWS.AWS_REGION, 'execute-api'),
  );
});

test('call() signs the query that botocore derives from the same parameters', async () => {
  const code = `from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
query = {"key": "Ada L+é/&=*~", "from": "ts:2026-11-29T10:00:00Z", "from_default": "", "generation": -2}
for request in AWSRequest("GET", "/" + query_string(query)), AWSRequest("GET", "/", params=query):
    print(SigV4Auth(None, "lambda", "eu-west-1").canonical_query_string(request))`;

  const [signed, canonical] = (await succeeded(script(code, SIGNING))).lines();

  expect(canonical).toContain('Ada%20L');
  expect(signed).toBe(canonical);
});

test.for([
  ['none', 2],
  ['possible', 1],
] as const)(
  'P7: after side_effects %s, call() has sent a publish without keys %i times',
  async ([effects, count]) => {
    const problem = {
      code: 'unavailable',
      message: 'busy',
      retryable: true,
      side_effects: effects,
    };
    const service = await endpoint((response) => {
      if (service.received.length > 1) return response.end('{}');
      const headers = { 'content-type': 'application/problem+json' };
      return response.writeHead(503, headers).end(JSON.stringify(problem));
    });

    await script('call("POST", "/", body={})', { VARVE_URL: service.url, VARVE_TOKEN: 't' })
      .exitCode;

    expect(service.received).toHaveLength(count);
    expect(service.received[0].headers.authorization).toBe('Bearer t');
  },
);

/** Each sleep prints its seconds, and only advances the clock. */
const SIMULATED_TIME = `slept = []
time.time = lambda: sum(slept)
time.sleep = lambda seconds: (slept.append(seconds), print(seconds))`;

test.for([
  [45, 45],
  [86_400, 60],
])(
  'after Retry-After %i, call() sleeps for %i s, and gives up after an hour',
  async ([retryAfter, seconds]) => {
    const attempts = 3_600 / seconds + 1;
    const service = await endpoint((response) => {
      if (service.received.length > attempts) return response.end('{}');
      return response.writeHead(429, { 'retry-after': retryAfter }).end();
    });

    const program = script(`${SIMULATED_TIME}\ncall("GET", "/")`, { VARVE_URL: service.url });

    expect(await failure(program)).toContain('VarveError: bad_gateway: 429');
    expect(program.lines().map(Number)).toEqual(Array(attempts).fill(seconds));
  },
);

test.for(['', '127.0.0.1:4600', 'localhost:4600', 'http://ada:secret@127.0.0.1'])(
  'the programs refuse the VARVE_URL "%s" before any request',
  async (url) => {
    const errors = await failure(script('', { VARVE_URL: url }));

    expect(errors).toMatch(/^VARVE_URL must/);
    expect(errors).not.toContain('secret');
  },
);

test('the producer stops at a redirect, a missing stream and an event without an id', async () => {
  const moved = await endpoint((response) =>
    response.writeHead(302, { location: server.url }).end(),
  );
  const produce = (event: object, env?: NodeJS.ProcessEnv): Promise<string> =>
    failure(python(['producer.py', 'missing', eventFile([event])], env));

  expect(await produce({ id: 1 }, { VARVE_URL: moved.url })).toMatch(/^bad_gateway: 302/);
  expect(await produce({ id: 1 })).toMatch(/^stream_not_found/);
  expect(await produce({ id: null })).toContain('needs a unique "id"');
});

test('the worker handles each job once when every first response is lost, and nacks a failure', async () => {
  const group = await groupWith('jobs', [{ id: 1 }, {}, { id: 3 }]);
  let requests = 0;
  const cutAfter = (): number | undefined => (requests++ % 2 === 0 ? 0 : undefined);
  await using proxy = await startCuttingProxy({ port: server.port, cutAfter });

  const worker = await succeeded(
    python(['worker.py', 'jobs', 'g', '--drain'], { VARVE_URL: proxy.url }),
  );

  expect(worker.lines()).toEqual(['shipped order 1', 'shipped order 3']);
  expect(await group.describe()).toMatchObject({ inflight: 0, dead: 1 });
});

test('the worker declares its default group, and reports deleted jobs', async () => {
  const stream = client.stream('shop-shipments');
  await stream.declare();
  await succeeded(python(['worker.py', '--drain']));
  await stream.publish([{ json: { id: 1 } }, { json: { id: 2 } }]);
  await stream.trim(1);

  const worker = await succeeded(python(['worker.py', '--drain']));

  expect(worker.lines()).toEqual(['shipped order 2']);
  expect(worker.errors()).toContain('deleted before they were processed');
});

test('the worker extends the lease of a long job, and tells the job when its claim is lost', async () => {
  const group = await groupWith('long', [{ id: 1 }]);
  const worker = script(`import worker
worker.LEASE_SECONDS = 4
worker.ship = lambda order, lost: print(lost.wait())
worker.work("long", "g", True)`);
  const leaseEnd = async (): Promise<number | undefined> => {
    const response = await fetch(`${server.url}/v1/streams/long/groups/g/members`);
    return (await response.json()).items[0]?.until;
  };

  await expect.poll(leaseEnd, EVENTUALLY).toBeDefined();
  const first = await leaseEnd();
  await expect.poll(leaseEnd, EVENTUALLY).toBeGreaterThan(first);
  await group.seek('next');

  expect((await succeeded(worker)).lines()).toEqual(['True']);
  expect(worker.errors()).toContain('claim_lost');
});

test.for([
  ['valid', 'pass', ['receive', 'extend', 'shipped order 1', 'ack', 'receive']],
  [
    'lost',
    'call("POST", path.replace("receive", "seek"), body={"from": "next"})',
    ['receive', 'extend', 'receive'],
  ],
] as const)(
  'the worker renews a claim that arrives late and %s, before it starts the job',
  async ([state, meanwhile, steps]) => {
    await groupWith(state, [{ id: 1 }]);

    const worker = script(`import worker
def slow_call(method, path, **options):
    print(path.split("/")[-1])
    result = call(method, path, **options)
    if result.get("messages"):
        time.monotonic = lambda: 11
        ${meanwhile}
    return result
time.monotonic = lambda: 0
worker.call = slow_call
worker.work("${state}", "g", True)`);

    expect((await succeeded(worker)).lines()).toEqual(steps);
  },
);

test('the worker warns of a job once it has taken three leases', async () => {
  const worker = script(`import worker
worker.LEASE_SECONDS = 0.03
time.monotonic = iter([0, 0.08, 0.1]).__next__
renewals = iter([True, True, False])
worker.extend = lambda group, claim: next(renewals)
worker.ship = lambda order, lost: lost.wait()
worker.process("g", "claim", {"offset": 7, "json": {}})`);

  expect((await succeeded(worker)).errors()).toBe('offset 7 is still running\n');
});

function secretOf(text: string): string {
  return `whsec_${Buffer.alloc(32, text).toString('base64')}`;
}

async function startReceiver(): Promise<PythonProcess & { readonly url: string }> {
  const receiver = python(['receiver.py', '0'], { SECRET: secretOf('own') });
  await expect.poll(receiver.errors, EVENTUALLY).toContain('listening on');
  return { ...receiver, url: /http:\S+/.exec(receiver.errors())[0] };
}

test('the receiver fails only a bad message, and gets those behind it again', async () => {
  const group = await groupWith('pushed', [{ id: 1 }, {}, { id: 3 }]);
  await group.update({ maxAttempts: 4, backoff: { base: '1h', cap: '1h' } });
  const { url, lines } = await startReceiver();

  await group.push.set({ url, format: 'batch', secrets: [secretOf('own')], concurrency: 1 });

  await expect.poll(lines, EVENTUALLY).toEqual(['received order 1', 'received order 3']);
  await expect.poll(() => group.describe(), EVENTUALLY).toMatchObject({ inflight: 0, ready: 1 });
});

test('the receiver answers 413 to a length that is negative or above 5 MiB, and reads nothing', async () => {
  const code = `import io, receiver
for size in -1, 5 * 2**20 + 1, 5 * 2**20:
    body = io.BytesIO(b"{}")
    status, _ = receiver.respond({"CONTENT_LENGTH": str(size), "wsgi.input": body})
    print(status[:3], "read", body.tell())`;

  const receiver = await succeeded(script(code, { SECRET: secretOf('own') }));

  expect(receiver.lines()).toEqual(['413 read 0', '413 read 0', '401 read 2']);
});

test('the receiver returns the rest of a batch when its time runs short', async () => {
  const code = `import datetime, io, receiver
receiver.time.monotonic = iter([0, 1, 16]).__next__
messages = [{"id": name, "json": {"id": name}} for name in "abc"]
body = json.dumps({"timeout_ms": 30000, "messages": messages})
now = datetime.datetime.now(datetime.timezone.utc)
print(json.dumps(receiver.respond({
    "CONTENT_LENGTH": len(body),
    "wsgi.input": io.BytesIO(body.encode()),
    "HTTP_WEBHOOK_ID": "call",
    "HTTP_WEBHOOK_TIMESTAMP": str(int(now.timestamp())),
    "HTTP_WEBHOOK_SIGNATURE": receiver.WEBHOOK.sign("call", now, body),
})))`;

  const [handled, response] = (await succeeded(script(code, { SECRET: secretOf('own') }))).lines();

  expect(handled).toBe('received order a');
  expect(JSON.parse(response)).toEqual([
    '200 OK',
    { batchItemFailures: [{ itemIdentifier: 'b', unstarted: true }], keepsOrder: true },
  ]);
});

test.for([
  [401, 'batch', 'other'],
  [503, 'raw', 'own'],
] as const)(
  'the receiver answers %i to the format %s with the %s secret',
  async ([status, format, secret]) => {
    const group = await groupWith(`refused-${status}`, [{ id: 1, messages: [] }]);
    const { url, lines, errors } = await startReceiver();

    await group.push.set({ url, format, secrets: [secretOf(secret)] });

    await expect.poll(errors, EVENTUALLY).toContain(`HTTP/1.1" ${status}`);
    await group.delete();
    expect(lines()).toEqual([]);
  },
);
