/** The functions of examples/aws, with events in the shapes that AWS documents, and botocore's stubs for its services. */
import { delimiter } from 'node:path';
import { expect, test } from 'vitest';
import type { Client } from '../../../lib/client/connect.ts';
import { AWS } from '../../support/http/verifying-proxy.ts';
import { eventFile, type PythonProcess, succeeded } from '../../support/python-examples.ts';
import { readSource } from '../../tidy/source-files.ts';

type Python = (args: readonly string[], env?: NodeJS.ProcessEnv) => PythonProcess;

const MIB = 1024 * 1024;
/** DynamoDB counts 300 KB for it, and its compact JSON has 1.1 MB. */
const LARGE_IMAGE = { list: { L: Array(100_000).fill({ N: '10' }) } };
/** One fits in a message, and two do not. */
const MEDIUM_IMAGE = { list: { L: Array(60_000).fill({ N: '10' }) } };

/** `boto3.client` is that of botocore, whose stubs check each request against the service's model. */
const PRELUDE = `import json, sys, botocore.session, botocore.stub, types
sys.modules["boto3"] = types.SimpleNamespace(client=botocore.session.get_session().create_client)
event = json.load(open(sys.argv[1]))`;
const ENVIRONMENT = {
  ...AWS,
  AWS_DEFAULT_REGION: AWS.AWS_REGION,
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
  PYTHONPATH: ['.', 'aws/src'].join(delimiter),
};

function change(eventID: string, id: string, note = ''): object {
  const Keys = { id: { S: id }, at: { N: '7' } };
  const dynamodb = { Keys, NewImage: { ...Keys, note: { S: note } } };
  return { eventID, eventName: 'MODIFY', eventSource: 'aws:dynamodb', dynamodb };
}

/** A change of the item `ada`, with these images. */
function changeWith(eventID: string, StreamViewType: string, images: object = {}): object {
  const dynamodb = { Keys: { id: { S: 'ada' } }, ...images, StreamViewType };
  return { eventID, eventName: 'MODIFY', eventSource: 'aws:dynamodb', dynamodb };
}

function upload(key: string, fields: object, eventTime = '2026-01-01'): object {
  const s3 = { bucket: { name: 'uploads' }, object: { key, ...fields } };
  return { eventSource: 'aws:s3', eventName: 'ObjectCreated:Put', eventTime, s3 };
}

function pushed(messageId: string, body: string, MessageGroupId?: string): object {
  return { messageId, body, attributes: { MessageGroupId } };
}

export function testAwsFunctions(python: Python, client: () => Client): void {
  function start(code: string, event: object, env?: NodeJS.ProcessEnv): PythonProcess {
    return python(['-c', `${PRELUDE}\n${code}`, eventFile([event])], { ...ENVIRONMENT, ...env });
  }

  async function outputOf(code: string, event: object, env?: NodeJS.ProcessEnv) {
    return (await succeeded(start(code, event, env))).lines().map((line) => JSON.parse(line));
  }

  /** Delivers the event twice, and returns what the stream then has. */
  async function broughtIn(STREAM: string, event: object) {
    const stream = client().stream(STREAM);
    await stream.declare();
    const code = 'import from_aws\nfor _ in range(2): from_aws.handler(event, None)';
    await succeeded(start(code, event, { STREAM }));
    return await Array.fromAsync(stream.read({ from: 'first' }));
  }

  test.for(['from_aws.py', 'history.py', 'to_sqs.py', '../varve.yaml'])(
    'the guide shows %s as it is',
    (name) => {
      const { text } = readSource(`examples/aws/src/${name}`);
      const [shown] = /^def handler.+?\n(?=\n\n)/ms.exec(text) ?? [text];

      expect(readSource('docs/aws-services.md').text).toContain(`\n${shown}\`\`\``);
    },
  );

  test('a DynamoDB batch beyond the keys and the bytes of a request is stored once, in order', async () => {
    const Records = Array.from({ length: 170 }, (_, at) =>
      change(`event-${at}`, 'ada', at < 15 ? 'x'.repeat(300_000) : ''),
    );

    const stored = await broughtIn('changes', { Records });

    expect(stored.map((message) => message.json())).toEqual(Records);
    expect(stored[0]).toMatchObject({
      key: '7/ada',
      headers: { source: 'aws:dynamodb', type: 'MODIFY' },
    });
  });

  test.for([
    ['Cyrillic text', 'я'.repeat(200_000)],
    ['emoji', '🙂'.repeat(100_000)],
    ['DEL characters', '\x7f'.repeat(400_000)],
  ])('both images of an item with 400 KB of %s are stored whole', async ([name, S]) => {
    const images = { NewImage: { note: { S } }, OldImage: { note: { S } } };
    const Records = [changeWith('large', 'NEW_AND_OLD_IMAGES', images)];

    const stored = await broughtIn(name.replace(' ', '-'), { Records });

    expect(stored.map((message) => message.json())).toEqual(Records);
  });

  test('a change that is too large loses its old image, or else both, and keeps its place', async () => {
    const Records = [
      change('before', 'ada'),
      changeWith('new', 'NEW_IMAGE', { NewImage: LARGE_IMAGE }),
      changeWith('old', 'OLD_IMAGE', { OldImage: LARGE_IMAGE }),
      changeWith('both', 'NEW_AND_OLD_IMAGES', { NewImage: LARGE_IMAGE, OldImage: {} }),
      changeWith('sum', 'NEW_AND_OLD_IMAGES', { NewImage: MEDIUM_IMAGE, OldImage: MEDIUM_IMAGE }),
      change('after', 'ada'),
    ];

    const stored = await broughtIn('shortened', { Records });

    expect(stored.map((message) => message.json())).toEqual([
      change('before', 'ada'),
      changeWith('new', 'KEYS_ONLY'),
      changeWith('old', 'KEYS_ONLY'),
      changeWith('both', 'KEYS_ONLY'),
      changeWith('sum', 'NEW_IMAGE', { NewImage: MEDIUM_IMAGE }),
      change('after', 'ada'),
    ]);
  });

  test('every change near the limit is stored, and whole unless it is within 1 KiB of it', async () => {
    const Records = [1_024, 600, 450, 300, 150, 0].map((spare) =>
      change(`spare-${spare}`, 'k'.repeat(250), 'x'.repeat(MIB - 700 - spare)),
    );

    const stored = await broughtIn('near-limit', { Records });

    expect(stored).toHaveLength(Records.length);
    expect(stored[0].json()).toEqual(Records[0]);
    expect(stored.at(-1).json().dynamodb.StreamViewType).toBe('KEYS_ONLY');
  });

  test('characters that UTF-8 or SQS refuses stay escaped', async () => {
    const Records = [change('odd', 'ada', 'é\ud800 \ufffe\uffff\0')];

    const [stored] = await broughtIn('escaped', { Records });

    expect(stored.text()).toContain(String.raw`"é\ud800 \ufffe\uffff\u0000"`);
  });

  test('a large record that cannot be shortened fails the function after the others are stored', async () => {
    const stream = client().stream('refused');
    await stream.declare();
    const small = [upload('a', { sequencer: '0A' }), upload('c', { sequencer: '0A' })];
    const Records = [small[0], upload('b', { sequencer: '0A', note: 'x'.repeat(MIB) }), small[1]];

    const code = 'import from_aws\nfrom_aws.handler(event, None)';
    const program = start(code, { Records }, { STREAM: 'refused' });

    expect(await program.exitCode).toBe(1);
    const stored = await Array.fromAsync(stream.read({ from: 'first' }));
    expect(stored.map((message) => message.json())).toEqual(small);
    expect(program.errors()).toMatch(/1 MiB.*uploads\/b/);
  });

  test('S3 events differ by their key, their sequencer or else their time and version, however long the key', async () => {
    const long = '%C3%A9'.repeat(500);
    const Records = [
      upload('a+b%2B.txt', { sequencer: '0A' }),
      upload('a+b%2B.txt', { sequencer: '0B' }),
      upload('a+b%2B.txt', {}),
      upload('a+b%2B.txt', {}, '2026-01-02'),
      upload('a+b%2B.txt', { versionId: 'first' }, '2026-01-02'),
      upload('a+b%2B.txt', { versionId: 'second' }, '2026-01-02'),
      upload(`${long}1`, { sequencer: '0A' }),
      upload(`${long}2`, { sequencer: '0A' }),
    ];

    const stored = await broughtIn('uploads', { Records });

    expect(stored.map((message) => message.json())).toEqual(Records);
    expect(stored[0].key).toBe('uploads/a b+.txt');
  });

  test('an EventBridge event is stored once, with its source and type', async () => {
    const event = { id: 'one', source: 'payments', 'detail-type': 'Paid', detail: {} };

    expect(await broughtIn('bus', event)).toMatchObject([
      { headers: { source: 'payments', type: 'Paid' } },
    ]);
  });

  test('M17: a repeat that differs from the first event does not fail the function', async () => {
    const event = { id: 'one', source: 'payments', 'detail-type': 'Paid', detail: { try: 1 } };
    await broughtIn('differing', event);
    const stored = await broughtIn('differing', { ...event, detail: { try: 2 } });

    expect(stored.map((message) => message.json())).toEqual([event]);
  });

  test('a record of another source fails the function, with the fix', async () => {
    const event = { Records: [{ eventSource: 'aws:kinesis' }] };
    const program = start('import from_aws\nfrom_aws.handler(event, None)', event, { STREAM: 's' });

    expect(await program.exitCode).toBe(1);
    expect(program.errors()).toContain("add the eventSource 'aws:kinesis'");
  });

  test('after a failure, the handler holds back only the later messages of that key', async () => {
    const code = `import history
history.handle = lambda message_id, change: print(json.dumps([message_id, 1 / change]))
print(json.dumps(history.handler(event, None)))`;
    const Records = [
      pushed('a1', '0', 'ada'),
      pushed('b1', '1', 'bob'),
      pushed('a2', '1', 'ada'),
      pushed('n1', 'not JSON'),
      pushed('n2', '1'),
    ];

    expect(await outputOf(code, { Records })).toEqual([
      ['b1', 1],
      ['n2', 1],
      {
        batchItemFailures: [
          { itemIdentifier: 'a1', errorType: 'ZeroDivisionError', reason: 'division by zero' },
          { itemIdentifier: 'a2', unstarted: true },
          { itemIdentifier: 'n1', errorType: 'JSONDecodeError', reason: expect.any(String) },
        ],
        keepsKeyOrder: true,
      },
    ]);
  });

  test.for([
    ['has the item', { Item: { status: { S: 'paid' } } }, { S: 'paid' }],
    ['no longer has it', {}, { NULL: true }],
  ] as const)(
    'for a change without images, the history asks the table, which %s',
    async ([, item, status]) => {
      const code = `import history
stub = botocore.stub.Stubber(history.DYNAMODB)
read = {"TableName": "orders", "Key": {"id": {"S": "ada"}}, "ConsistentRead": True}
stub.add_response("get_item", event["item"], read)
stub.add_response("update_item", {})
history.DYNAMODB.meta.events.register("provide-client-params.*.UpdateItem", lambda params, **_: print(json.dumps(params)))
with stub:
    history.handle("m1", event["change"])`;
      const event = { item, change: changeWith('large', 'KEYS_ONLY') };

      const written = await outputOf(code, event, { ORDERS_TABLE: 'orders', HISTORY_TABLE: 'log' });

      expect(written).toMatchObject([
        { TableName: 'log', ExpressionAttributeValues: { ':status': { L: [status] } } },
      ]);
    },
  );

  test('for a removal without images, the history does not read an item that replaced it', async () => {
    const event = { ...changeWith('large', 'KEYS_ONLY'), eventName: 'REMOVE' };
    const code = `import history
with botocore.stub.Stubber(history.DYNAMODB):
    print(json.dumps(history.item_of(event)))`;

    expect(await outputOf(code, event, { ORDERS_TABLE: 'orders' })).toEqual([{}]);
  });

  test.for([
    ['queue', { Id: 'm0', MessageBody: 'small' }],
    [
      'queue.fifo',
      { Id: 'm0', MessageBody: 'small', MessageDeduplicationId: 'm0', MessageGroupId: 'm0' },
    ],
  ] as const)(
    'sends to a %s within the limits of a batch, and lists failed entries and requests',
    async ([queue, entry]) => {
      const code = `import to_sqs
stub = botocore.stub.Stubber(to_sqs.SQS)
failed = {"Id": "m3", "SenderFault": False, "Code": "InternalError"}
stub.add_response("send_message_batch", {"Successful": [], "Failed": [failed]})
stub.add_client_error("send_message_batch", "RequestThrottled")
stub.add_response("send_message_batch", {"Successful": [], "Failed": []})
to_sqs.SQS.meta.events.register("provide-client-params", lambda params, **_: print(json.dumps(params["Entries"])))
with stub:
    print(json.dumps(to_sqs.handler(event, None)))`;
      const Records = Array.from({ length: 12 }, (_, at) =>
        pushed(`m${at}`, at < 10 ? 'small' : 'é'.repeat(300_000)),
      );

      const [first, second, third, response] = await outputOf(
        code,
        { Records },
        { QUEUE_URL: `${ENVIRONMENT.AWS_ENDPOINT_URL}/1/${queue}` },
      );

      expect([first.length, second.length, third.length]).toEqual([10, 1, 1]);
      expect(first[0]).toEqual(entry);
      expect(response.batchItemFailures).toMatchObject([
        { itemIdentifier: 'm3', errorType: 'InternalError' },
        { itemIdentifier: 'm10', reason: expect.stringContaining('RequestThrottled') },
      ]);
    },
  );
}
